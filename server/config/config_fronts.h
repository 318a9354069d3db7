// Checks the key `rooms` of `leafnodes` and of its remotes.
#pragma once
#include "server/config/config_reader.h"

namespace pipit {

void validate_fronts(const Options& options, ConfigFaults& faults);

}  // namespace pipit
