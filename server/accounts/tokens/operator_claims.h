// The operators that a server trusts, given by their JWTs or keys.
#pragma once
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/operators.h"
#include "pipit/result.h"
#include "server/accounts/tokens/jwt.h"

namespace pipit::jwt {

struct OperatorClaims {
  Claims claims;
  std::vector<std::string> signing_keys;
  std::string system_account;
  std::string account_server_url;
  std::string min_server_version;  // "2.10.0"; empty: any
  bool strict = false;  // only signing keys sign accounts, and only those of accounts sign users
};

// Errc::invalid_argument: the token is not a valid operator JWT.
Result<OperatorClaims> decode_operator(std::string_view token);

class Trust {
 public:
  // `options`: as validate_operators() accepts them.
  explicit Trust(const OperatorOptions& options);

  bool operator==(const Trust&) const = default;

  // True if this key may sign accounts, while its operator is valid.
  bool trusts(const std::string& operator_key) const { return keys_.contains(operator_key); }
  // For a trusted key: true if only an account's signing keys may sign its users.
  bool strict(const std::string& operator_key) const {
    const auto found = keys_.find(operator_key);
    return found != keys_.end() && found->second;
  }

 private:
  std::map<std::string, bool> keys_;  // the value is strict()
};

}  // namespace pipit::jwt
