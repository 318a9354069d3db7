// Keeps a reload from opening a port to everybody because the port's last login was removed.
#pragma once
#include <string>
#include <vector>

#include "pipit/options.h"

namespace pipit {

// Sets `require_login` in each block of `fresh` that has lost its logins, if its ports would otherwise admit clients without
// credentials more freely than with `running`, or as another user. Returns a warning for each such block.
std::vector<std::string> keep_ports_closed(const Options& running, Options& fresh);
// Call it after keep_ports_closed(). Returns why the reload must fail if it would still open a port; otherwise an empty string.
std::string refusal_of_opening(const Options& running, const Options& fresh);

}  // namespace pipit
