// The ways to log in that every server knows, in the order in which they are asked.
#include "server/auth/authenticators.h"

#include "server/auth/logins.h"
#include "server/auth/mqtt_login_authenticator.h"
#include "server/auth/password_authenticator.h"
#include "server/auth/program_authenticator.h"
#include "server/auth/proxy_authenticator.h"
#include "server/broker/broker.h"

namespace pipit {

Authenticators core_authenticators(Broker& broker) {
  Authenticators authenticators;
  authenticators.emplace_back(
      AuthMethod::proxy,
      std::make_unique<ProxyAuthenticator>());  // passes the client on to the others
  authenticators.emplace_back(AuthMethod::program, std::make_unique<ProgramAuthenticator>(broker));
  authenticators.emplace_back(AuthMethod::mqtt_login, std::make_unique<MqttLoginAuthenticator>());
  authenticators.emplace_back(AuthMethod::password,
                              std::make_unique<PasswordAuthenticator>(Logins::of(broker).worker));
  return authenticators;
}

}  // namespace pipit
