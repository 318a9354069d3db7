// Authenticators: the groups of ways to log in that not every build has. Without its library a group adds nothing.
#pragma once
#include <memory>
#include <utility>
#include <vector>

#include "server/auth/login.h"

namespace pipit {

using Authenticators = std::vector<std::pair<AuthMethod, std::unique_ptr<Authenticator>>>;

// All of them, in the order of AuthMethod, which is the order in which they are asked. The last one decides about
// every client.
Authenticators all_authenticators(Broker& broker);

// All that rests on nkeys: the service of the auth callout, JWTs of operator mode, users with a key.
// `broker` outlives them.
void add_key_authenticators(Broker& broker, Authenticators& authenticators);
// Tokens of OpenID providers. `broker` outlives it.
void add_openid_authenticator(const Broker& broker, Authenticators& authenticators);

}  // namespace pipit
