// The checks of `presence`.
#pragma once
#include "server/config/config.h"
#include "server/config/config_value.h"

namespace pipit {

void validate_presence(const Options& options, ConfigFaults& faults);

}  // namespace pipit
