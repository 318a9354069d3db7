// The ways to log in that this server knows, in the order in which they are asked.
#include "server/auth/authenticators.h"

#include "server/auth/logins.h"
#include "server/auth/mqtt_login_authenticator.h"
#include "server/auth/password_authenticator.h"
#include "server/auth/program_authenticator.h"
#include "server/auth/proxy_authenticator.h"
#include "server/broker/broker.h"

namespace pipit {

Authenticators all_authenticators(Broker& broker) {
  Authenticators authenticators;
  authenticators.emplace_back(
      AuthMethod::proxy,
      std::make_unique<ProxyAuthenticator>());  // which has the others asked behind it
  authenticators.emplace_back(AuthMethod::program, std::make_unique<ProgramAuthenticator>(broker));
  authenticators.emplace_back(AuthMethod::mqtt_login, std::make_unique<MqttLoginAuthenticator>());
  add_key_authenticators(broker, authenticators);
  add_openid_authenticator(broker, authenticators);
  authenticators.emplace_back(AuthMethod::password,
                              std::make_unique<PasswordAuthenticator>(Logins::of(broker).worker));
  return authenticators;
}

}  // namespace pipit
