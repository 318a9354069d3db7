// JWTs: the signed claims that link NATS operators, accounts and users in a chain of trust.
//
//   base64url(header) "." base64url(claims) "." base64url(signature)
//
// The claims are JSON. Claims has the fields that all types share. Type-specific fields are in the
// member "nats", whose text is in Claims::nats; user_claims.h, account_claims.h and
// operator_claims.h parse it.
//
// decode() verifies that `issuer` signed the token. The caller must check the issuer's authority
// and the validity period. Any thread; a signature takes up to 100 us, which is too long for a
// reactor.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"
#include "server/crypto/nkey.h"

namespace pipit::jwt {

inline constexpr size_t kMaxTokenSize = 1024 * 1024;

// Types, as tokens name them.
inline constexpr std::string_view kUser = "user", kAccount = "account", kOperator = "operator",
                                  kActivation = "activation",
                                  kAuthorizationRequest = "authorization_request",
                                  kAuthorizationResponse = "authorization_response",
                                  kGeneric = "";  // an operator's command

// Times are Unix seconds; 0: not set.
struct Claims {
  std::string type;
  std::string issuer, subject;  // public nkeys
  std::string name, audience, id;
  // The account to which `issuer` belongs as a signing key; empty: `issuer` is the account itself.
  // Only in JWTs of users and in activation tokens.
  std::string issuer_account;
  int64_t issued_at = 0, expires = 0, not_before = 0;
  std::vector<std::string> tags;
  int version = 2;          // of the format
  std::string nats = "{}";  // the JSON object of this type
};

// Errc::invalid_argument: the token is not a NATS JWT, its issuer did not sign it, or that kind of
// key may not sign this type. Errc::not_built: its algorithm is post-quantum. The error never quotes
// the token.
Result<Claims> decode(std::string_view token);
// The same, and Errc::invalid_argument if it is of another type.
Result<Claims> decode(std::string_view token, std::string_view type);

// Errc::invalid_argument: the header of `token` names "ed25519", the algorithm of the first version of the
// format, and `allowed` (Options::allowed_algorithms) excludes it. All other checks are those of decode().
Result<void> check_algorithm(std::string_view token, const std::vector<std::string>& allowed);

// Returns `claims` as a token signed by `issuer`. It takes the issuer and issue time from the
// arguments, and adds type, version and tags to `nats`. Requires: `claims.nats` is a JSON object
// without these.
std::string encode(const Claims& claims, const nkey::KeyPair& issuer, int64_t now);

// The current time, in the unit of claims.
int64_t unix_seconds();
// True if `now` is within the validity period of the claims.
bool holds_at(const Claims& claims, int64_t now);
// Accounts and activations end when the second of `expires` begins: their clients are closed, and their imports removed.
inline bool has_ended(const Claims& claims, int64_t now) {
  return claims.expires != 0 && now >= claims.expires;
}
inline bool is_in_force(const Claims& claims, int64_t now) {
  return !has_ended(claims, now) && claims.not_before <= now;
}

}  // namespace pipit::jwt
