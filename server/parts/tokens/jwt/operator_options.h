// Checks the options of operator mode. Any thread.
#pragma once
#include "server/config/config.h"

namespace pipit {

// Checks the fields against each other, and decodes the JWTs among them.
void validate_operators(const Options& options, ConfigFaults& faults);

}  // namespace pipit
