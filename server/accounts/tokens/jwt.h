// JWT: the signed statements by which operators, accounts and users of NATS vouch for each other.
//
//   base64url(header) "." base64url(claims) "." base64url(signature)
//
// The claims are JSON. What all kinds have in common is in Claims; what one kind says stands in its member
// "nats", whose text is in Claims::nats: user_claims.h, account_claims.h and operator_claims.h read it.
//
// decode() shows that `issuer` signed the token, not that the issuer may say so: that is for the caller,
// as are its times. Any thread; a signature takes up to 100 us, which is too long for a reactor.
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
                                  kGeneric = "";  // an order of an operator

// Times are Unix seconds; 0: not said.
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

// Errc::invalid_argument: it is no JWT of NATS, is signed by another key than it says, or by a kind of key
// that may not sign this type. The text never quotes the token.
Result<Claims> decode(std::string_view token);
// The same, and Errc::invalid_argument if it is of another type.
Result<Claims> decode(std::string_view token, std::string_view type);

// Errc::invalid_argument: the header of `token` names "ed25519", the algorithm of the first version of the
// format, and `allowed` (Options::allowed_algorithms) excludes it. All other checks are those of decode().
Result<void> check_algorithm(std::string_view token, const std::vector<std::string>& allowed);

// The token of `claims`, signed by `issuer`; who it is and `now` replace what the claims say of them, and
// type, version and tags what `nats` says. Requires: `claims.nats` is a JSON object without these.
std::string encode(const Claims& claims, const nkey::KeyPair& issuer, int64_t now);

// The time now, as claims have it.
int64_t unix_seconds();
// Whether it holds at `now`, as for its times.
bool holds_at(const Claims& claims, int64_t now);
// Accounts and activations end when the second of `expires` begins: their clients are closed, and their imports removed.
inline bool has_ended(const Claims& claims, int64_t now) {
  return claims.expires != 0 && now >= claims.expires;
}
inline bool is_in_force(const Claims& claims, int64_t now) {
  return !has_ended(claims, now) && claims.not_before <= now;
}

}  // namespace pipit::jwt
