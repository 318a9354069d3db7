// Checks the forms of the passwords and tokens that clients and leaf nodes log in with.
#pragma once
#include <string>
#include <vector>

#include "pipit/options.h"
#include "server/config/config.h"

namespace pipit {

// The fields of `options` that hold such a password or token, also the empty ones.
std::vector<const std::string*> configured_passwords(const Options& options);

// Reports the first hash of Mosquitto that no password can match, or of an unsupported kind.
void validate_passwords(const Options& options, ConfigFaults& faults);

}  // namespace pipit
