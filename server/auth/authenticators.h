// Authenticators: lists of ways to log in, in the order of AuthMethod, which is the order in which they are asked.
#pragma once
#include <memory>
#include <utility>
#include <vector>

#include "server/auth/login.h"

namespace pipit {

using Authenticators = std::vector<std::pair<AuthMethod, std::unique_ptr<Authenticator>>>;

// The core's authenticators. The last one handles every remaining client. `broker` outlives them.
Authenticators core_authenticators(Broker& broker);

}  // namespace pipit
