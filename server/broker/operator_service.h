// OperatorService: the interface of operator mode, in which JWTs define the accounts. Any thread.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "pipit/accounts.h"

namespace pipit {

struct AccountJwt {
  std::string token;  // empty: a system account whose JWT has not come yet
  std::string issuer;
  std::vector<std::string> tags;
  std::map<std::string, AccountJetStream> tiers;
  bool has_expired = false;
};

struct OperatorValidity {
  std::string key;
  int64_t issued_at = 0, expires = 0;  // Unix seconds; 0: not set
  std::string fault;                   // empty: its JWT is valid now
};

class OperatorService {
 public:
  virtual ~OperatorService() = default;

  // Both return nothing if no JWT of this account was needed so far. The name may be empty.
  virtual std::optional<std::string> name_in_jwt(const std::string& account) const = 0;
  virtual std::optional<AccountJwt> jwt_of(const std::string& account) const = 0;
  // Empty if the operators are given by their keys.
  virtual std::vector<OperatorValidity> validities() const = 0;
  // Asks the resolver for an account that the server needs before any of its users connects.
  virtual void fetch(const std::string& account) = 0;
  // A link of the system account to a hub has begun: asks for the JWTs that have changed meanwhile.
  virtual void catch_up_with_hub() = 0;
  // [before the first login] Logins to a new account wait until `wait` has called its argument, on any thread.
  virtual void await_jetstream_by(std::function<void(std::function<void()>)> wait) = 0;
};

}  // namespace pipit
