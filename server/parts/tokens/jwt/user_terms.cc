#include "server/parts/tokens/jwt/user_terms.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "server/accounts/users.h"

namespace pipit::jwt {

int64_t end_ns(int64_t seconds) {
  return seconds <= 0 || seconds >= INT64_MAX / kNsPerSecond ? 0 : seconds * kNsPerSecond;
}

int64_t earlier_end(int64_t a, int64_t b) {
  return a == 0 || b == 0 ? std::max(a, b) : std::min(a, b);
}

std::string apply_user_terms(const UserClaims& user, const LoginRequest& request,
                             LoginGrant& grant) {
  const UserTerms& terms = user.terms;
  if (std::string fault = fault_of(terms); !fault.empty()) return fault;
  std::vector<std::string> types = terms.connection_types;
  for (std::string& type : types)
    std::ranges::transform(type, type.begin(), [](char c) {
      return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
    });
  if (!connection_allowed(types, request.way)) return "the user may not use this connection type";
  if (!source_allowed(terms, request.host)) return "the user may not connect from this address";
  const int64_t now = unix_seconds();
  const std::optional<int64_t> until = allowed_until(terms, now);
  if (!holds_at(user.claims, now)) return "the user's claim is expired, or not valid yet";
  if (!until) return "the user may not connect at this time";
  grant.issued_ns = end_ns(user.claims.issued_at);
  grant.limits = terms.limits();
  grant.proxy_required = terms.proxy_required;
  grant.expires_ns = earlier_end(end_ns(user.claims.expires), end_ns(*until));
  return {};
}

}  // namespace pipit::jwt
