// Logins: the authenticators of a server, and the state that they share. How a login is decided: login.h.
//
// One for each Broker, which outlives it. Any thread.
//
// The program's on_login decides about all clients if it is set. An auth callout asks the other authenticators first.
// Passwords come last. If `leafnodes` has users, only their passwords and nkeys decide about leaf nodes.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/accounts/way_in.h"
#include "server/auth/abuse_guard.h"
#include "server/auth/auth_worker.h"
#include "server/auth/authenticators.h"
#include "server/auth/login.h"
#include "server/broker/broker.h"
#include "server/broker/extensions.h"

namespace pipit {

class Endpoint;
namespace jwt {
class ClaimAccounts;
}

class Logins final : public LoginService {
 public:
  explicit Logins(Broker& broker);
  ~Logins() override;
  static Logins& of(const Broker& broker) { return static_cast<Logins&>(*broker.logins); }

  // Asks the authenticators that may decide for the way of `request`, in their order, until one takes the decision.
  // Those before `first` are left out. False: none has taken it, which only happens to clients in the process.
  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision, AuthMethod first = AuthMethod::proxy) const;
  // [the client's reactor] Calls client.turn_away() unless `given` matches `secret`; later, if the check is slow.
  void check_again(Endpoint& client, const Secret& secret, const Credentials& given);
  // The JWT of an account has changed: applies its limits and revocations to all open connections.
  void apply_account_change();
  // Call it at the start and after each reload, so that keys are fetched before the first login needs them.
  void prepare();
  // No login is decided any more. Call it before the reactors end. Idempotent.
  void stop();

  std::optional<std::string> name_in_jwt(const std::string& account) const override;
  // True if the account is known by a JWT that has expired.
  bool has_expired(const std::string& account) const;

 private:
  Broker& broker_;

 public:
  AuthWorker worker;
  AbuseGuard abuse{broker_.memory};
  const std::shared_ptr<LoginAnswers> answers = std::make_shared<LoginAnswers>();
  std::shared_ptr<jwt::ClaimAccounts> claims;     // the accounts of operator mode; null without it
  std::atomic<uint64_t> pinned_account_fails{0};  // logins refused by resolver_pinned_accounts

 private:
  Authenticators authenticators_;
};

// Logins::claims; also null for a broker without logins.
inline jwt::ClaimAccounts* claims_of(const Broker& broker) {
  return broker.logins == nullptr ? nullptr : Logins::of(broker).claims.get();
}

}  // namespace pipit
