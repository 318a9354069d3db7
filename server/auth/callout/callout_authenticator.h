// CalloutAuthenticator: logins that a service decides (`auth_callout`). It asks the authenticators behind it first: who is one
// of the service's own users needs no more, and an account may be left to them. About everybody else the
// service is asked. With operators it is an account that has a service: see JwtAuthenticator.
#pragma once
#include <memory>

#include "pipit/result.h"
#include "server/auth/callout/callout.h"
#include "server/auth/login.h"

namespace pipit {

class CalloutAuthenticator final : public Authenticator {
 public:
  explicit CalloutAuthenticator(Broker& broker) : broker_(broker), callout_(broker) {}

  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision) override;
  void stop() override { callout_.stop(); }

 private:
  struct Case;  // a client that waits

  void consider(std::shared_ptr<const Case> waiting, const AuthResult& verdict);
  // The grant, or why not.
  Result<LoginGrant> weigh(const Case& waiting, const Callout::Answer& answer) const;

  Broker& broker_;
  Callout callout_;
};

}  // namespace pipit
