#include "server/config/config_operator.h"

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/ascii.h"
#include "protocol/credentials_file.h"
#include "protocol/quote.h"
#include "server/accounts/tokens/operator_claims.h"
#include "server/config/config_reader.h"
#include "server/files/read_file.h"
#include "transport/shown_path.h"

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
        token = proto::read_credentials(file.value()).jwt;
        origins_.files.push_back(one);
      } else if (!one.starts_with("eyJ")) {
        return error(
            v.at, "the JWT of an operator cannot be read: " + proto::quoted(net::shown_path(one)));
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
    ConfigPosition type_at = v.at;
    const Handler type_key = [&](const ConfigValue& value) {
      type_at = value.at;
      text(type)(value);
    };
    const Table table = {{"type", type_key},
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
      error(type_at, "the type of a resolver is full, cache or memory");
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

}  // namespace

void read_operator_key(std::string_view key, const ConfigValue& v, ConfigOrigins& origins,
                       ConfigFaults& faults) {
  OperatorReader(origins, faults).key(key, v);
}

void complete_operators(ConfigOrigins& origins) {
  Options& options = origins.options;
  OperatorOptions& o = options.operators;
  if (o.jwts.empty()) return;
  std::set<std::string> system_accounts;
  std::string url;
  for (const std::string& token : o.jwts) {
    const Result<jwt::OperatorClaims> decoded = jwt::decode_operator(token);
    if (!decoded) return;
    if (!decoded.value().system_account.empty())
      system_accounts.insert(decoded.value().system_account);
    if (o.jwts.size() == 1) url = decoded.value().account_server_url;
  }
  ConfigPosition at;
  for (const ConfigOrigins::Noted& each : origins.noted)
    if (each.field == &o.jwts) at = each.at;
  if (options.system_account.empty()) {
    if (system_accounts.size() == 1) options.system_account = *system_accounts.begin();
    origins.noted.push_back({&options.system_account, at});
  }
  if (o.resolver.type != ResolverOptions::Type::none || !url.starts_with("http")) return;
  o.resolver.type = ResolverOptions::Type::url;
  o.resolver.url = url + "/accounts";
  origins.noted.push_back({&o.resolver.type, at});
  origins.noted.push_back({&o.resolver.url, at});
}

}  // namespace pipit
