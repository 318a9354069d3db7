// Rejects a key in place of a folder, or of a file that the server creates. Logs and monitoring show these paths in many places.
// Options for files that are only read use net::shown_path() instead.
#pragma once
#include "server/config/config.h"

namespace pipit {

// Returns false if it has added an error. Skip the other checks then, because they may quote the path.
bool validate_paths(const Options& options, ConfigFaults& faults);
void validate_paths(const ProcessOptions& process, ConfigFaults& faults);

}  // namespace pipit
