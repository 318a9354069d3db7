// MqttLoginAuthenticator: logins on a listener with an `mqtt_login`. It leaves two kinds of clients to the other
// authenticators: those without a name where a login is required, and those whose password has to be checked.
//
// A reload that changes the account or the permissions of a name disconnects its clients.
#pragma once
#include <memory>

#include "server/auth/login.h"

namespace pipit {

class MqttLoginAuthenticator final : public Authenticator {
 public:
  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision) override;
};

}  // namespace pipit
