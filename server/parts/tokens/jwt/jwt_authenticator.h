// JwtAuthenticator handles logins in operator mode. A user presents a JWT signed by its account,
// whose JWT an operator has signed, and signs the INFO nonce with its own key. The checks run on a
// separate thread, or on the resolver's thread if the account is not loaded yet.
//
//   operator --signs--> account --signs, or its signing key--> user --signs--> nonce
//
// An account can delegate to an auth callout. The JWT then gives only the client's initial
// identity, and the service assigns the final one.
//
// The two signatures of a login take 0.1 to 0.2 ms. On a reactor, 1,000 clients that return at once would stop all
// others for 0.1 to 0.2 s.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "server/auth/login.h"
#include "server/parts/tokens/callout/callout.h"
#include "server/parts/tokens/jwt/account_claims.h"
#include "server/parts/tokens/jwt/user_claims.h"
#include "transport/worker_pool.h"

namespace pipit {

class JwtAuthenticator final : public Authenticator {
 public:
  // `claims_of(broker)` outlives this; without it no login is decided here.
  explicit JwtAuthenticator(Broker& broker) : broker_(broker), callout_(broker) {}

  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision) override;
  void stop() override;

 private:
  using AccountRef = std::shared_ptr<const jwt::AccountClaims>;
  using RequestRef = std::shared_ptr<const LoginRequest>;

  void check(const RequestRef& request, const LoginDecision& decision);
  void find_account(const jwt::UserClaims& user, const LoginDecision& decision,
                    std::function<void(const AccountRef&)> found);
  // Both return the reason for a denial, or an empty string.
  std::string signature_of(const jwt::AccountClaims& account, const jwt::UserClaims& user,
                           const LoginRequest& request) const;
  std::string admit(const AccountRef& account, jwt::UserClaims user, std::string_view token,
                    const LoginRequest& request, LoginGrant& grant);
  void accept(const jwt::AccountClaims& account, LoginGrant grant, const LoginDecision& decision);
  void weigh(const AccountRef& asker, const Callout::Answer& answer, bool by_proxy,
             const RequestRef& request, const LoginDecision& decision);

  Broker& broker_;
  Callout callout_;
  net::WorkerPool thread_;
};

}  // namespace pipit
