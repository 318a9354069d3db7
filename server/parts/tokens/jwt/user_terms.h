// Applies the terms of a user's JWT (connection types, source networks, times, limits) to a login. The caller
// checks who signed the JWT, and whether the client is that user.
#pragma once
#include <cstdint>
#include <string>

#include "server/auth/login.h"
#include "server/parts/tokens/jwt/user_claims.h"

namespace pipit::jwt {

// Returns why the user may not connect at this time, from this address or by this connection type.
// On success, returns an empty string and sets `limits`, `expires_ns` and `proxy_required` in
// `grant`.
std::string apply_user_terms(const UserClaims& user, const LoginRequest& request,
                             LoginGrant& grant);

// Converts an expiry from seconds to nanoseconds. Both 0 and INT64_MAX mean never.
int64_t end_ns(int64_t seconds);
// The earlier of two expiry times; 0 means never.
int64_t earlier_end(int64_t a, int64_t b);

}  // namespace pipit::jwt
