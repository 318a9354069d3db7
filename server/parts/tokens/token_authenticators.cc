#include "server/parts/tokens/token_authenticators.h"

#include <memory>

#include "pipit_config.h"
#include "server/parts/tokens/callout/callout_authenticator.h"
#include "server/parts/tokens/jwt/jwt_authenticator.h"
#include "server/parts/tokens/jwt/nkey_authenticator.h"
#include "server/parts/tokens/openid/openid_authenticator.h"

namespace pipit {

Authenticators token_authenticators([[maybe_unused]] Broker& broker) {
  Authenticators all;
#if PIPIT_NKEYS
  // The callout asks those behind it.
  all.emplace_back(AuthMethod::callout, std::make_unique<CalloutAuthenticator>(broker));
  all.emplace_back(AuthMethod::jwt, std::make_unique<JwtAuthenticator>(broker));
  all.emplace_back(AuthMethod::nkey, std::make_unique<NkeyAuthenticator>());
#endif
#if PIPIT_NKEYS || PIPIT_TLS
  all.emplace_back(AuthMethod::openid, std::make_unique<OpenIdAuthenticator>(broker));
#endif
  return all;
}

}  // namespace pipit
