// The claims of an account's JWT: its signing keys, revoked users, and, as
// AccountOptions, what it may do, shows to others and takes from them.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/accounts.h"
#include "pipit/options.h"
#include "pipit/result.h"
#include "server/accounts/tokens/jwt.h"
#include "server/parts/tokens/jwt/user_claims.h"

namespace pipit::jwt {

// Public key, or "*" for all -> Unix time: what was issued to it until then is void.
using Revocations = std::map<std::string, int64_t>;
bool is_revoked(const Revocations& revocations, const std::string& key, int64_t issued_at);

// A service decides who the users of the account are; see Callout.
struct ExternalAuthorization {
  std::vector<std::string> auth_users;        // who is the service itself; none: there is none
  std::vector<std::string> allowed_accounts;  // others whose users it may make clients; "*": any
  std::string xkey;                           // a curve key; empty: nothing is sealed

  bool enabled() const { return !auth_users.empty(); }
};

struct AccountClaims {
  Claims claims;  // `subject` is the account
  std::string token;
  // With the terms of all users that a key signs, if it has some.
  std::map<std::string, std::optional<UserTerms>> signing_keys;
  Revocations revocations;                         // of users
  std::optional<Permissions> default_permissions;  // of users without any
  bool disallow_bearer = false;
  bool strict = false;  // the account's own key signs nothing, only its signing keys do
  ExternalAuthorization external;
  // Revoked activation tokens, by the exported subject.
  std::map<std::string, Revocations> stream_revocations, service_revocations;
  AccountOptions options;
  // JetStream limits by number of replicas, such as "R1"; empty: the JWT has no tiers.
  std::map<std::string, AccountJetStream> tiers;
};

// decode(), and what stands in "nats". Errc::invalid_argument: it is no account, or contradicts itself.
// Whether a trusted operator signed it is for the caller.
Result<std::shared_ptr<const AccountClaims>> decode_account(std::string_view token);

}  // namespace pipit::jwt
