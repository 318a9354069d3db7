// A build with no library that checks signatures: left_out() has refused whoever names an OpenID provider.
#include "server/auth/authenticators.h"

namespace pipit {

void add_openid_authenticator(const Broker&, Authenticators&) {}

}  // namespace pipit
