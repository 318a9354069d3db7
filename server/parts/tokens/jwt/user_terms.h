// Applies the terms of a user's JWT (connection types, source networks, times, limits) to a login. The caller
// checks who signed the JWT, and whether the client is that user.
#pragma once
#include <cstdint>
#include <string>

#include "server/auth/login.h"
#include "server/parts/tokens/jwt/user_claims.h"

namespace pipit::jwt {

// Empty, or why this user may not come now, from there or this way. Else `limits`, `expires_ns` and
// `proxy_required` of `grant` are set.
std::string apply_user_terms(const UserClaims& user, const LoginRequest& request,
                             LoginGrant& grant);

// Seconds -> nanoseconds, where 0 and INT64_MAX are never.
int64_t end_ns(int64_t seconds);
// The earlier of two ends, of which 0 is never.
int64_t earlier_end(int64_t a, int64_t b);

}  // namespace pipit::jwt
