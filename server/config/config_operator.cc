#include "server/config/config_operator.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pipit_config.h"
#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "server/accounts/tokens/account_claims.h"
#include "server/accounts/tokens/operator_claims.h"
#include "server/accounts/tokens/user_claims.h"
#include "server/config/config_reader.h"
#include "server/files/read_file.h"
#include "server/https/web_address.h"
#include "server/https/web_client.h"

namespace pipit {
namespace {

// Keys that nats-server knows there. `verify` and the like are for servers only.
constexpr std::string_view kResolverTlsNotBuilt[] = {
    "insecure",    "timeout",      "cipher_suites", "curve_preferences",
    "min_version", "pinned_certs", "certs"};

class OperatorReader : private ConfigReader {
 public:
  OperatorReader(ConfigOrigins& origins, ConfigFaults& faults)
      : ConfigReader(origins, faults), out_(origins.options.operators) {}

  void key(std::string_view name, const ConfigValue& v) {
    if (name == "resolver" || name == "account_resolver" || name == "accounts_resolver")
      resolver(v);
    else if (name == "resolver_tls")
      resolver_tls(v);
    else if (name == "resolver_preload")
      preload(v);
    else if (name == "resolver_pinned_accounts")
      listed(v, out_.pinned_accounts);
    else if (name == "trusted" || name == "trusted_keys")
      listed(v, out_.trusted_keys);
    else if (name == "default_sentinel")
      text(out_.default_sentinel)(v);
    else
      operators(v);
  }

 private:
  void listed(const ConfigValue& v, std::vector<std::string>& out) {
    strings(v, out);
    note(&out, v.at);
  }

  // Names of files, or the JWTs themselves.
  void operators(const ConfigValue& v) {
    std::vector<std::string> given;
    strings(v, given);
    out_.jwts.clear();
    note(&out_.jwts, v.at);
    for (const std::string& one : given) {
      std::string token = one;
      if (const Result<std::string> file = read_text(one, jwt::kMaxTokenSize * 2)) {
        token = jwt::token_in(file.value());
        origins_.files.push_back(one);
      } else if (!one.starts_with("eyJ")) {
        return error(v.at, "the JWT of an operator cannot be read: " + proto::quoted(one));
      }
      out_.jwts.push_back(std::move(token));
    }
  }

  // MEMORY, URL(http://...), or a block with a directory.
  void resolver(const ConfigValue& v) {
    ResolverOptions& r = out_.resolver;
    // resolver_tls may have come first.
    r = {.ca_file = r.ca_file, .cert_file = r.cert_file, .key_file = r.key_file};
    note(&r.type, v.at);
    if (v.type == Type::string) {
      const std::string word = proto::lowered(v.text);
      if (word.starts_with("mem")) {
        r.type = ResolverOptions::Type::memory;
      } else if (const size_t end = v.text.rfind(')'); word.starts_with("url(") && end > 4) {
        r.type = ResolverOptions::Type::url;
        std::string url = v.text.substr(4, end - 4);
        std::erase_if(url, [](char c) { return c == '"' || c == ' '; });
        while (url.ends_with('/')) url.pop_back();
        set(r.url, std::move(url), v.at);
      } else {
        error(v.at, "a resolver is MEMORY, URL(\"http://...\") or a block with `type` and `dir`");
      }
      return;
    }
    if (!expect(v, Type::map)) return;
    std::string type;
    const Table table = {{"type", text(type)},
                         {"dir", text(r.dir)},
                         {"allow_delete", boolean(r.allow_delete)},
                         {"hard_delete", boolean(r.hard_delete)},
                         {"limit", integer(r.limit, 0, INT32_MAX)},
                         {"ttl", duration(r.ttl_ns)},
                         {"interval", duration(r.interval_ns)},
                         {"timeout", duration(r.timeout_ns)}};
    walk(v, table, {}, "resolver");
    const std::string word = proto::lowered(type);
    if (word == "full")
      r.type = ResolverOptions::Type::full;
    else if (word == "cache")
      r.type = ResolverOptions::Type::cache;
    else if (word == "mem" || word == "memory")
      r.type = ResolverOptions::Type::memory;
    else
      error(v.at, "the type of a resolver is full, cache or memory");
  }

  void resolver_tls(const ConfigValue& v) {
    ResolverOptions& r = out_.resolver;
    if (expect(v, Type::map))
      walk(v,
           {{"ca_file", text(r.ca_file)},
            {"cert_file", text(r.cert_file)},
            {"key_file", text(r.key_file)}},
           kResolverTlsNotBuilt, "resolver_tls");
  }

  void preload(const ConfigValue& v) {
    if (!expect(v, Type::map)) return;
    out_.preload.clear();
    note(&out_.preload, v.at);
    for (const ConfigEntry& e : v.entries) {
      if (e.used_as_variable || !expect(e.value, Type::string)) continue;
      out_.preload[e.key] = e.value.text;
    }
  }

  OperatorOptions& out_;
};

// Whether "2.10.3" is not above the version of nats-server that this is like; nothing: it is none.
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

}  // namespace

void read_operator_key(std::string_view key, const ConfigValue& v, ConfigOrigins& origins,
                       ConfigFaults& faults) {
  OperatorReader(origins, faults).key(key, v);
}

void complete_operators(Options& options) {
  OperatorOptions& o = options.operators;
  if (o.jwts.size() != 1) return;
  const Result<jwt::OperatorClaims> decoded = jwt::decode_operator(o.jwts[0]);
  if (!decoded) return;
  if (options.system_account.empty()) options.system_account = decoded.value().system_account;
  const std::string& url = decoded.value().account_server_url;
  if (o.resolver.type != ResolverOptions::Type::none || !url.starts_with("http")) return;
  o.resolver.type = ResolverOptions::Type::url;
  o.resolver.url = url + "/accounts";
}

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
      fault(at(o.trusted_keys), proto::quoted(key) + " is no public key of an operator");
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
    system_said = system_said || !claims.system_account.empty();
    system_known = system_known || claims.system_account == options.system_account;
    if (claims.min_server_version.empty()) continue;
    const std::optional<bool> fits = is_new_enough(claims.min_server_version);
    if (!fits || !*fits)
      fault(at(o.jwts), "the operator asks for version " +
                            proto::quoted(claims.min_server_version) + ", this is like " +
                            PIPIT_NATS_VERSION);
  }
  if (!options.system_account.empty() && system_said && !system_known)
    fault(at(options.system_account),
          "system_account is another one than in the JWT of the operator");
  if (!options.system_account.empty() &&
      !nkey::is_public(options.system_account, nkey::Kind::account))
    fault(at(options.system_account), "the system account is no public key of an account");
  if (r.type == Kind::none && !o.jwts.empty()) fault(at(o.jwts), "operators require a resolver");
  if (r.type == Kind::none && o.jwts.empty())
    faults.notices.push_back(
        error_at(at(o.trusted_keys),
                 "trusted_keys without a resolver: no account is known, so nobody "
                 "can log in"));
  if ((r.type == Kind::full || r.type == Kind::cache)) {
    if (r.dir.empty()) fault(at(r.type), "the resolver needs a directory: `dir`");
    if (options.system_account.empty())
      fault(at(r.type), "a resolver with a directory needs a system_account");
  }
  if (r.type == Kind::cache && (r.allow_delete || r.hard_delete || r.interval_ns != 0))
    fault(at(r.type), "a resolver of type cache takes no allow_delete, hard_delete or interval");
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
      if (const auto trust = web::load_client_tls(r.ca_file, {r.cert_file, r.key_file});
          !trust.ok())
        fault(at(r.ca_file, r.cert_file, r.url), "resolver: " + trust.error().text);
  }
  if (r.type == Kind::url && !o.preload.empty())
    fault(at(o.preload), "accounts are preloaded with the resolvers memory, full and cache only");
  for (const auto& [key, token] : o.preload) {
    const auto decoded = jwt::decode_account(token);
    if (!decoded)
      fault(at(o.preload), "the account " + proto::quoted(key) + ": " + decoded.error().text);
    else if (!nkey::is_public(key, nkey::Kind::account))
      fault(at(o.preload), proto::quoted(key) + " is no public key of an account");
  }
  for (const std::string& key : o.pinned_accounts)
    if (!nkey::is_public(key, nkey::Kind::account))
      fault(at(o.pinned_accounts), proto::quoted(key) + " is no public key of an account");
  if (!o.default_sentinel.empty()) {
    const Result<jwt::UserClaims> user = jwt::decode_user(o.default_sentinel);
    const bool scoped = user && !user.value().claims.issuer_account.empty() &&
                        user.value().terms == jwt::UserTerms();
    if (!user || (!user.value().terms.bearer && !scoped))
      fault(at(o.default_sentinel), "the default sentinel has to be the JWT of a bearer");
  }
  if (!options.accounts.empty())
    fault(at(options.accounts), "operators do not allow accounts to be configured directly");
  if (!options.authorization.users.empty())
    fault(at(options.authorization.users),
          "operators do not allow users to be configured directly");
}

}  // namespace pipit
