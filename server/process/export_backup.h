// `pipit export DIR [DOMAIN]`: rewrites a backup of an account, so that a nats-server which restores it goes on with
// the sessions of MQTT clients. Pipit can restore the result as well.
//
// A session has one consumer in Pipit. nats-server needs one for each subscription with QoS 1 or 2, and their settings in
// the record of the session. If it has a JetStream domain, that is part of the subjects of the records.
#pragma once
#include <string>
#include <vector>

namespace pipit {

// `args` follow "export". Returns the exit code: 0 for success, 1 if the backup cannot be read or
// written (it stays usable), 2 for invalid arguments.
int export_backup(const std::string& program, const std::vector<std::string>& args);

}  // namespace pipit
