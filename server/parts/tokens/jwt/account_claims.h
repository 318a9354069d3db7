// The claims of an account JWT: its signing keys, its revoked users, and its limits, exports and
// imports as AccountOptions.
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

// Maps a public key, or "*" for all keys, to a Unix time. JWTs issued to it up to that time are
// revoked.
using Revocations = std::map<std::string, int64_t>;
bool is_revoked(const Revocations& revocations, const std::string& key, int64_t issued_at);

// The auth callout settings of an account; see Callout.
struct ExternalAuthorization {
  std::vector<std::string> auth_users;        // the service's own users; empty: no callout
  std::vector<std::string> allowed_accounts;  // other accounts that it may assign; "*": any
  std::string xkey;                           // a curve key; empty: nothing is sealed

  bool enabled() const { return !auth_users.empty(); }
};

struct AccountClaims {
  Claims claims;  // `subject` is the account
  std::string token;
  // A scoped key has the permissions and limits of all users that it signs.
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

// Calls decode(), and parses "nats". Errc::invalid_argument: the token is not a consistent account
// JWT. The caller must check that a trusted operator signed it.
Result<std::shared_ptr<const AccountClaims>> decode_account(std::string_view token);

}  // namespace pipit::jwt
