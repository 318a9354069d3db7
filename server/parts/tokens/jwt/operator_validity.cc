#include "server/parts/tokens/jwt/operator_validity.h"

#include <algorithm>
#include <utility>

#include "protocol/quote.h"
#include "protocol/rfc3339.h"
#include "server/config/config_origins.h"

namespace pipit::jwt {

std::vector<OperatorClaims> decode_operators(const OperatorOptions& options) {
  std::vector<OperatorClaims> all;
  for (const std::string& token : options.jwts)
    if (Result<OperatorClaims> decoded = decode_operator(token))
      all.push_back(std::move(decoded).value());
  return all;
}

bool signs_for(const OperatorClaims& claims, const std::string& key) {
  if (key == claims.claims.subject) return !claims.strict;
  return std::ranges::find(claims.signing_keys, key) != claims.signing_keys.end();
}

std::string date_of(int64_t seconds) {
  return proto::format_rfc3339(proto::timestamp_utc(proto::Timestamp{seconds}.unix_ns()));
}

std::string validity_fault(const OperatorClaims& claims, int64_t now) {
  const Claims& own = claims.claims;
  if (is_in_force(own, now)) return {};
  return "trusted operator " + proto::quoted(own.subject) +
         (has_ended(own, now) ? " JWT expired at " + date_of(own.expires)
                              : " JWT is not valid before " + date_of(own.not_before));
}

Result<void> check_operators_valid(const Options& options,
                                   const std::vector<std::string>& running) {
  for (const std::string& token : options.operators.jwts) {
    const Result<OperatorClaims> decoded = decode_operator(token);
    if (!decoded || std::ranges::find(running, token) != running.end()) continue;
    if (const std::string fault = validity_fault(decoded.value(), unix_seconds()); !fault.empty())
      return Error{
          Errc::invalid_config, 0, "jwt::check_operators_valid",
          place_of(options, options.operators.jwts) + fault + "; renew it, or correct the clock"};
  }
  return {};
}

Result<void> check_operators_reload(const Options& running, const Options& fresh) {
  if (running.operators.jwts == fresh.operators.jwts) return {};
  if (Trust(running.operators) != Trust(fresh.operators))
    return Error{
        Errc::invalid_argument, 0, "jwt::check_operators_reload",
        place_of(fresh, fresh.operators.jwts) +
            "a running server cannot change operator keys or strict_signing_key_usage; restart it"};
  return check_operators_valid(fresh, running.operators.jwts);
}

}  // namespace pipit::jwt
