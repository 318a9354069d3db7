// OperatorMode: the accounts of a server that come from JWTs, and change while it runs. It is Broker::operators.
//
// Destroy it after the broker's Logins, which end the thread of the resolver.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pipit/result.h"
#include "server/broker/broker.h"
#include "server/broker/operator_service.h"
#include "server/parts/tokens/jwt/claim_accounts.h"

namespace pipit {

class OperatorMode final : public OperatorService {
 public:
  // [before the reactors run] For options that name operators. Errc::io: the directory of the resolver cannot be used.
  // Errc::invalid_config: an operator has expired.
  static Result<std::unique_ptr<OperatorMode>> open(Broker& broker);
  OperatorMode(Broker& broker, std::unique_ptr<jwt::Resolver> resolver);
  ~OperatorMode() override;

  jwt::ClaimAccounts& claims() { return claims_; }

  // OperatorService
  std::optional<std::string> name_in_jwt(const std::string& account) const override;
  std::optional<AccountJwt> jwt_of(const std::string& account) const override;
  std::vector<OperatorValidity> validities() const override;
  void fetch(const std::string& account) override;
  void catch_up_with_hub() override;
  void await_jetstream_by(std::function<void(std::function<void()>)> wait) override;

 private:
  void apply(const std::string& name, const AccountOptions* now);
  void await_accounts_of_outboxes();

  Broker& broker_;
  jwt::ClaimAccounts claims_;
};

// Null outside of operator mode.
inline jwt::ClaimAccounts* claims_of(const Broker& broker) {
  return broker.operators == nullptr ? nullptr
                                     : &static_cast<OperatorMode*>(broker.operators)->claims();
}

}  // namespace pipit
