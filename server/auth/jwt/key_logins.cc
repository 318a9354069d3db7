// The ways to log in that rest on nkeys, in the order in which they are asked.
#include "server/auth/authenticators.h"
#include "server/auth/callout/callout_authenticator.h"
#include "server/auth/jwt/jwt_authenticator.h"
#include "server/auth/jwt/nkey_authenticator.h"

namespace pipit {

void add_key_authenticators(Broker& broker, Authenticators& authenticators) {
  authenticators.emplace_back(AuthMethod::callout, std::make_unique<CalloutAuthenticator>(
                                                       broker));  // which asks those behind it
  authenticators.emplace_back(AuthMethod::jwt, std::make_unique<JwtAuthenticator>(broker));
  authenticators.emplace_back(AuthMethod::nkey, std::make_unique<NkeyAuthenticator>());
}

}  // namespace pipit
