// The configuration of a running process, read anew.
#pragma once
#include <string>
#include <vector>

#include "pipit/server.h"
#include "server/process/flags.h"

namespace pipit {

// [not on a reactor] Reads the configuration file and applies the flags over it, as at the start. The number of
// reactors is that of `running` unless the file or a flag sets it. Applies all changes or none, and returns when every
// reactor has the new options, or after 5 seconds with a warning. On success `process` holds the new settings; the caller
// changes the log and the pid file. `warnings` receives the lines that the caller logs as warnings.
Result<void> reload(Server& server, const Flags& flags, const Options& running,
                    ProcessOptions& process, std::vector<std::string>& warnings);

// Whether a server that runs with `running` could go over to the file that flags.test_reload names.
// Errc::invalid_config: the file is none; Errc::invalid_argument: it takes a restart.
Result<void> check_reload(const Flags& flags, const Options& running);

}  // namespace pipit
