// Keeps a reload from opening a port to everybody because the port's last login was removed.
#pragma once
#include <string>
#include <vector>

#include "pipit/options.h"

namespace pipit {

// Sets `require_login` in each block of `fresh` that has lost its logins, if its ports would otherwise admit clients without
// credentials more freely than with `running`. Returns a warning for each such block.
std::vector<std::string> keep_ports_closed(const Options& running, Options& fresh);

}  // namespace pipit
