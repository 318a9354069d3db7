// The ways to log in by a signature: nkeys, JWTs of operator mode, the auth callout, and tokens of OpenID providers.
#pragma once
#include "server/auth/authenticators.h"

namespace pipit {

// Those whose libraries are in this build, for Logins::add(). `broker` outlives them.
Authenticators token_authenticators(Broker& broker);

}  // namespace pipit
