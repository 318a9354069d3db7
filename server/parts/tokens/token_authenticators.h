// The ways to log in by a signature: nkeys, JWTs of operator mode, the auth callout, and tokens of OpenID providers.
#pragma once
#include "server/auth/authenticators.h"

namespace pipit {

// The authenticators that this build supports, for Logins::add(). `broker` outlives them.
Authenticators token_authenticators(Broker& broker);

}  // namespace pipit
