// The claims of a token that presence shows: OpenIdProvider::presence_claims. Pure.
#pragma once
#include <cstddef>
#include <string>
#include <vector>

#include "server/parts/tokens/openid/token_claims.h"

namespace pipit::openid {

inline constexpr size_t kMaxPresenceDataBytes = 1024;

// A JSON object with the claims in `names` that the token has; empty if it has none. A claim that does not fit beside the
// earlier ones, or is not UTF-8, is omitted, and `left_out` gets a log line for it.
std::string presence_data(const TokenClaims& claims, const std::vector<std::string>& names,
                          std::vector<std::string>& left_out);

}  // namespace pipit::openid
