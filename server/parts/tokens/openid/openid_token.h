// OpenIdToken is a parsed token of an OpenID provider (a compact JWT, RFC 7519). Do not trust its
// content before a key has verified it.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "pipit/result.h"
#include "server/parts/tokens/openid/token_claims.h"
#include "server/parts/tokens/openid/token_keys.h"

namespace pipit::openid {

// True if `text` has three parts separated by dots, and the first is a JSON object that names an
// algorithm.
bool looks_like_token(std::string_view text);

struct OpenIdToken {
  Algorithm algorithm;
  std::string key_id;  // may be empty
  std::string signed_part, signature;
  TokenClaims claims;
};

// Errc::invalid_argument: the token is malformed, or uses an unsupported algorithm such as "none".
// The error never quotes the token.
Result<OpenIdToken> parse_token(std::string_view text);

// The provider whose issuer and audience match the token. Several providers may have the same issuer
// and different audiences. Errc::invalid_argument: none matches. The text names the values of the
// token and the expected ones.
Result<const OpenIdProvider*> provider_of(const TokenClaims& claims,
                                          const std::vector<OpenIdProvider>& providers);

// Checks that `provider` issued the token for this service, and that it is valid at `now_s` (Unix
// seconds). Returns an error text, or an empty string.
std::string fault_of_claims(const TokenClaims& claims, const OpenIdProvider& provider,
                            double now_s);

// Those results of fault_of_claims() that do not depend on the time. The text names a claim, but no expected value.
std::string mistake_in_claims(const TokenClaims& claims, const OpenIdProvider& provider);

// Whether `key` verifies the token. Slow, unless their algorithms or key ids differ.
bool has_signed(const TokenKey& key, const OpenIdToken& token);

// The Unix time at which a login with this token expires.
int64_t end_of_login_ns(const TokenClaims& claims, const OpenIdProvider& provider);
// Unix time of the claim "iat"; 0: there is none.
int64_t issued_at_ns(const TokenClaims& claims);

}  // namespace pipit::openid
