// Checks the options of OpenID providers. Any thread.
#pragma once
#include "server/config/config.h"

namespace pipit {

// Checks the fields against each other. Reads the files with keys.
void validate_openid(const Options& options, ConfigFaults& faults);

}  // namespace pipit
