#include "server/parts/tokens/jwt/operator_options.h"

#include <array>
#include <charconv>
#include <optional>
#include <string>
#include <string_view>

#include "pipit_config.h"
#include "protocol/quote.h"
#include "server/accounts/tokens/operator_claims.h"
#include "server/config/config_origins.h"
#include "server/parts/tokens/https/web_address.h"
#include "server/parts/tokens/https/web_client.h"
#include "server/parts/tokens/jwt/account_claims.h"
#include "server/parts/tokens/jwt/operator_validity.h"
#include "server/parts/tokens/jwt/user_claims.h"

namespace pipit {
namespace {

// True if a version such as "2.10.3" is at most the nats-server version that Pipit is compatible
// with; nullopt if it is invalid.
std::optional<bool> is_new_enough(std::string_view wanted) {
  const auto parts = [](std::string_view text) -> std::optional<std::array<int, 3>> {
    std::array<int, 3> out{};
    const char* at = text.data();
    const char* const end = at + text.size();
    for (size_t i = 0; i < 3; ++i) {
      if (i > 0 && (at == end || *at++ != '.')) return std::nullopt;
      const auto [next, fault] = std::from_chars(at, end, out[i]);
      if (fault != std::errc() || out[i] < 0) return std::nullopt;
      at = next;
    }
    return at == end ? std::optional(out) : std::nullopt;
  };
  const auto version = parts(wanted);
  if (!version) return std::nullopt;
  return *version <= *parts(PIPIT_NATS_VERSION);
}

void validate_resolver_tls(const Options& options, ConfigFaults& faults) {
  const ResolverOptions& r = options.operators.resolver;
  const std::string* blamed = &r.ca_file;
  const auto blame = [&](const std::string& file) {
    blamed = file == r.cert_file ? &r.cert_file : &r.key_file;
    return std::string();
  };
  if (const auto trust = web::load_client_tls(r.ca_file, {r.cert_file, r.key_file}, blame);
      !trust.ok())
    faults.errors.push_back(
        error_at(position_of(options, *blamed, r.url), "resolver: " + trust.error().text));
}

}  // namespace

void validate_operators(const Options& options, ConfigFaults& faults) {
  using Kind = ResolverOptions::Type;
  const OperatorOptions& o = options.operators;
  const ResolverOptions& r = o.resolver;
  const auto at = [&](const auto&... fields) { return position_of(options, fields...); };
  const auto fault = [&](const ConfigPosition* place, std::string_view text) {
    faults.errors.push_back(error_at(place, text));
  };
  if (!o.enabled()) {
    if (!o.default_sentinel.empty())
      fault(at(o.default_sentinel), "a default sentinel requires operators");
    return;
  }
  for (const std::string& key : o.trusted_keys)
    if (!nkey::is_public(key, nkey::Kind::operators))
      fault(at(o.trusted_keys), proto::quoted(key) + " is not a public operator key");
  if (!o.jwts.empty() && !o.trusted_keys.empty())
    fault(at(o.trusted_keys), "operators and trusted keys cannot both be used");
  const auto check_algorithm = [&](const std::string& token, const auto& field) {
    if (const auto allowed = jwt::check_algorithm(token, options.allowed_algorithms); !allowed)
      fault(at(field), allowed.error().text);
  };
  check_algorithm(o.default_sentinel, o.default_sentinel);
  bool system_known = false, system_said = false;
  for (const std::string& token : o.jwts) {
    check_algorithm(token, o.jwts);
    const Result<jwt::OperatorClaims> decoded = jwt::decode_operator(token);
    if (!decoded) {
      fault(at(o.jwts), decoded.error().text);
      continue;
    }
    const jwt::OperatorClaims& claims = decoded.value();
    // This is no error here, because a running server can still reload its other options.
    if (const std::string why = jwt::validity_fault(claims, jwt::unix_seconds()); !why.empty())
      faults.warnings.push_back(error_at(at(o.jwts), why + ", so its users cannot log in"));
    else if (claims.claims.expires != 0)
      faults.notices.push_back(error_at(
          at(o.jwts), "the JWT of the operator " + claims.claims.subject + " expires at " +
                          jwt::date_of(claims.claims.expires) +
                          "; renew it and reload before then, or its users cannot log in"));
    system_said = system_said || !claims.system_account.empty();
    system_known = system_known || claims.system_account == options.system_account;
    if (claims.min_server_version.empty()) continue;
    const std::optional<bool> fits = is_new_enough(claims.min_server_version);
    if (!fits || !*fits)
      fault(at(o.jwts), "the operator asks for version " +
                            proto::quoted(claims.min_server_version) +
                            ", but this server is compatible with " + PIPIT_NATS_VERSION);
  }
  if (!options.system_account.empty() && system_said && !system_known)
    fault(at(options.system_account), "system_account differs from the one in the operator's JWT");
  if (!options.system_account.empty() &&
      !nkey::is_public(options.system_account, nkey::Kind::account))
    fault(at(options.system_account), "the system account is not a public account key");
  if (r.type == Kind::none && !o.jwts.empty()) fault(at(o.jwts), "operators require a resolver");
  if (r.type == Kind::none && o.jwts.empty())
    faults.notices.push_back(
        error_at(at(o.trusted_keys),
                 "trusted_keys without a resolver: no account is known, so nobody "
                 "can log in"));
  if ((r.type == Kind::full || r.type == Kind::cache)) {
    if (r.dir.empty()) fault(at(r.dir, r.type), "the resolver needs a directory: `dir`");
    if (options.system_account.empty())
      fault(at(r.type), "a resolver with a directory needs a system_account");
  }
  if (r.type == Kind::cache && (r.allow_delete || r.hard_delete || r.interval_ns != 0))
    fault(r.interval_ns != 0 ? at(r.interval_ns)
                             : at(r.allow_delete ? r.allow_delete : r.hard_delete),
          "a resolver of type cache takes no allow_delete, hard_delete or interval");
  if (r.type == Kind::full && r.ttl_ns != 0)
    fault(at(r.ttl_ns), "a resolver of type full takes no ttl");
  if (r.hard_delete && !r.allow_delete)
    fault(at(r.hard_delete), "hard_delete has no effect without allow_delete");
  if (r.type == Kind::url) {
    const Result<web::WebAddress> address = web::parse_web_address(r.url);
    if (!address.ok())
      fault(at(r.url), "resolver: " + address.error().text);
    else if (r.cert_file.empty() != r.key_file.empty())
      fault(at(r.cert_file, r.key_file), "resolver_tls needs both 'cert_file' and 'key_file'");
    else if (!address.value().secure && !(r.ca_file.empty() && r.cert_file.empty()))
      fault(at(r.ca_file, r.cert_file),
            "resolver_tls needs a resolver whose address begins with https://");
    else if (address.value().secure)
      validate_resolver_tls(options, faults);
  }
  if (r.type == Kind::url && !o.preload.empty())
    fault(at(o.preload), "accounts are preloaded with the resolvers memory, full and cache only");
  for (const auto& [key, token] : o.preload) {
    const auto decoded = jwt::decode_account(token);
    if (!decoded)
      fault(at(o.preload), "the account " + proto::quoted(key) + ": " + decoded.error().text);
    else if (!nkey::is_public(key, nkey::Kind::account))
      fault(at(o.preload), proto::quoted(key) + " is not a public account key");
  }
  for (const std::string& key : o.pinned_accounts)
    if (!nkey::is_public(key, nkey::Kind::account))
      fault(at(o.pinned_accounts), proto::quoted(key) + " is not a public account key");
  if (!o.default_sentinel.empty()) {
    const Result<jwt::UserClaims> user = jwt::decode_user(o.default_sentinel);
    const bool scoped = user && !user.value().claims.issuer_account.empty() &&
                        user.value().terms == jwt::UserTerms();
    if (!user || (!user.value().terms.bearer && !scoped))
      fault(at(o.default_sentinel), "the default sentinel must be a bearer JWT");
  }
  if (!options.accounts.empty())
    fault(at(options.accounts), "operators do not allow accounts to be configured directly");
  if (!options.authorization.users.empty())
    fault(at(options.authorization.users),
          "operators do not allow users to be configured directly");
}

}  // namespace pipit
