// ProgramAuthenticator lets the embedding program decide about logins through Options::on_login. It
// handles every client on a socket.
#pragma once
#include <memory>

#include "server/auth/login.h"

namespace pipit {

class ProgramAuthenticator final : public Authenticator {
 public:
  explicit ProgramAuthenticator(Broker& broker) : broker_(broker) {}

  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision) override;

 private:
  Broker& broker_;
};

}  // namespace pipit
