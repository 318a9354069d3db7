// Validates the streams that `history` lists.
#pragma once
#include "server/config/config_reader.h"

namespace pipit {

void validate_history(const Options& options, ConfigFaults& faults);

}  // namespace pipit
