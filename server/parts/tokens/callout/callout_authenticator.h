// CalloutAuthenticator: logins that a service decides (`auth_callout`). It asks the later authenticators first. Their verdict
// is final for the service's own users, and for users that they accept into an account outside `allowed_accounts`. The
// service is asked about all other clients. With operators it is an account that has a service: see JwtAuthenticator.
#pragma once
#include <memory>

#include "pipit/result.h"
#include "server/auth/login.h"
#include "server/parts/tokens/callout/callout.h"

namespace pipit {

class CalloutAuthenticator final : public Authenticator {
 public:
  explicit CalloutAuthenticator(Broker& broker) : broker_(broker), callout_(broker) {}

  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision) override;
  void stop() override { callout_.stop(); }

 private:
  struct Case;  // a pending login

  void consider(std::shared_ptr<const Case> waiting, const AuthResult& verdict);
  // Returns the grant, or the reason for the denial. `first` is the verdict of the other
  // authenticators.
  Result<LoginGrant> weigh(const Case& waiting, const AuthResult& first,
                           const Callout::Answer& answer) const;

  Broker& broker_;
  Callout callout_;
};

}  // namespace pipit
