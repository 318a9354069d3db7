#include "server/parts/tokens/jwt/account_claims.h"

#include <algorithm>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/json_reader.h"
#include "protocol/quote.h"
#include "protocol/subject.h"

namespace pipit::jwt {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;
using proto::JsonText;

struct Latency {
  int32_t sampling = 100;
  std::string results;
};
constexpr JsonField<Latency> kLatencyFields[] = {
    {"sampling",
     [](JsonReader& json, Latency& l) {
       const std::string_view value = json.raw();
       if (proto::lowered(value) == "\"headers\"") {
         l.sampling = 0;
         return;
       }
       JsonReader inner(value, false);
       inner.read(l.sampling);
       if (!inner.fault().empty()) json.abort(inner.fault());
     }},
    {"results", [](JsonReader& json, Latency& l) { json.read(l.results); }},
};
constexpr JsonShape<Latency> kLatency{"ServiceLatency", kLatencyFields};

struct ExportClaim {
  std::string subject, type, response_type;
  bool token_required = false;
  Revocations revocations;
  bool allow_trace = false;
  int64_t response_threshold_ns = 0, account_token_position = 0;
  std::optional<Latency> latency;
};
constexpr JsonField<ExportClaim> kExportFields[] = {
    {"subject", [](JsonReader& json, ExportClaim& e) { json.read(e.subject); }},
    {"type", [](JsonReader& json, ExportClaim& e) { json.read(e.type); }},
    {"token_req", [](JsonReader& json, ExportClaim& e) { json.read(e.token_required); }},
    {"revocations", [](JsonReader& json, ExportClaim& e) { json.read(e.revocations); }},
    {"response_type", [](JsonReader& json, ExportClaim& e) { json.read(e.response_type); }},
    {"response_threshold",
     [](JsonReader& json, ExportClaim& e) { json.read(e.response_threshold_ns); }},
    {"service_latency", [](JsonReader& json, ExportClaim& e) { json.read(e.latency, kLatency); }},
    {"account_token_position",
     [](JsonReader& json, ExportClaim& e) { json.read(e.account_token_position, "uint"); }},
    {"allow_trace", [](JsonReader& json, ExportClaim& e) { json.read(e.allow_trace); }},
};
constexpr JsonShape<ExportClaim> kExport{"Export", kExportFields};

struct ImportClaim {
  std::string subject, type, account, token, to, local_subject;
  bool share = false, allow_trace = false;
};
constexpr JsonField<ImportClaim> kImportFields[] = {
    {"subject", [](JsonReader& json, ImportClaim& i) { json.read(i.subject); }},
    {"type", [](JsonReader& json, ImportClaim& i) { json.read(i.type); }},
    {"account", [](JsonReader& json, ImportClaim& i) { json.read(i.account); }},
    {"token", [](JsonReader& json, ImportClaim& i) { json.read(i.token); }},
    {"to", [](JsonReader& json, ImportClaim& i) { json.read(i.to); }},
    {"local_subject", [](JsonReader& json, ImportClaim& i) { json.read(i.local_subject); }},
    {"share", [](JsonReader& json, ImportClaim& i) { json.read(i.share); }},
    {"allow_trace", [](JsonReader& json, ImportClaim& i) { json.read(i.allow_trace); }},
};
constexpr JsonShape<ImportClaim> kImport{"Import", kImportFields};

struct StorageLimits {  // 0: no storage of that kind
  int64_t memory = 0, disk = 0, streams = 0, consumers = 0, max_ack_pending = 0;
  int64_t memory_stream = 0, disk_stream = 0;
  bool max_bytes_required = false;
};
struct LimitsClaim {
  int64_t subs = 0, payload = 0, imports = 0, exports = 0, conn = 0, leaf = 0;
  bool wildcards = false, disallow_bearer = false;
  StorageLimits storage;
  std::map<std::string, JsonText> tiers;
};
constexpr JsonField<StorageLimits> kStorageFields[] = {
    {"mem_storage", [](JsonReader& json, StorageLimits& s) { json.read(s.memory); }},
    {"disk_storage", [](JsonReader& json, StorageLimits& s) { json.read(s.disk); }},
    {"streams", [](JsonReader& json, StorageLimits& s) { json.read(s.streams); }},
    {"consumer", [](JsonReader& json, StorageLimits& s) { json.read(s.consumers); }},
    {"max_ack_pending", [](JsonReader& json, StorageLimits& s) { json.read(s.max_ack_pending); }},
    {"mem_max_stream_bytes",
     [](JsonReader& json, StorageLimits& s) { json.read(s.memory_stream); }},
    {"disk_max_stream_bytes", [](JsonReader& json, StorageLimits& s) { json.read(s.disk_stream); }},
    {"max_bytes_required",
     [](JsonReader& json, StorageLimits& s) { json.read(s.max_bytes_required); }},
};
constexpr JsonShape<StorageLimits> kStorage{"JetStreamLimits", kStorageFields};
constexpr JsonField<LimitsClaim> kLimitsFields[] = {
    {"subs", [](JsonReader& json, LimitsClaim& l) { json.read(l.subs); }},
    {"payload", [](JsonReader& json, LimitsClaim& l) { json.read(l.payload); }},
    {"imports", [](JsonReader& json, LimitsClaim& l) { json.read(l.imports); }},
    {"exports", [](JsonReader& json, LimitsClaim& l) { json.read(l.exports); }},
    {"conn", [](JsonReader& json, LimitsClaim& l) { json.read(l.conn); }},
    {"leaf", [](JsonReader& json, LimitsClaim& l) { json.read(l.leaf); }},
    {"wildcards", [](JsonReader& json, LimitsClaim& l) { json.read(l.wildcards); }},
    {"disallow_bearer", [](JsonReader& json, LimitsClaim& l) { json.read(l.disallow_bearer); }},
    {"tiered_limits", [](JsonReader& json, LimitsClaim& l) { json.read(l.tiers); }},
};
constexpr JsonShape<LimitsClaim> kLimits{"OperatorLimits", kLimitsFields};

struct MappingClaim {
  std::string subject, cluster;
  int64_t weight = 0;
};
constexpr JsonField<MappingClaim> kMappingFields[] = {
    {"subject", [](JsonReader& json, MappingClaim& m) { json.read(m.subject); }},
    {"weight", [](JsonReader& json, MappingClaim& m) { json.read(m.weight, "uint8"); }},
    {"cluster", [](JsonReader& json, MappingClaim& m) { json.read(m.cluster); }},
};
constexpr JsonShape<MappingClaim> kMapping{"WeightedMapping", kMappingFields};

constexpr JsonField<ExternalAuthorization> kExternalFields[] = {
    {"auth_users", [](JsonReader& json, ExternalAuthorization& e) { json.read(e.auth_users); }},
    {"allowed_accounts",
     [](JsonReader& json, ExternalAuthorization& e) { json.read(e.allowed_accounts); }},
    {"xkey", [](JsonReader& json, ExternalAuthorization& e) { json.read(e.xkey); }},
};
constexpr JsonShape<ExternalAuthorization> kExternal{"ExternalAuthorization", kExternalFields};

struct ScopeClaim {
  std::string kind, key;
  JsonText terms{"{}"};
};
constexpr JsonField<ScopeClaim> kScopeFields[] = {
    {"kind", [](JsonReader& json, ScopeClaim& s) { json.read(s.kind); }},
    {"key", [](JsonReader& json, ScopeClaim& s) { json.read(s.key); }},
    {"template", [](JsonReader& json, ScopeClaim& s) { json.read(s.terms); }},
};
constexpr JsonShape<ScopeClaim> kScope{"UserScope", kScopeFields};

struct TraceClaim {
  std::string destination;
  int32_t sampling = 0;
};
constexpr JsonField<TraceClaim> kTraceFields[] = {
    {"dest", [](JsonReader& json, TraceClaim& t) { json.read(t.destination); }},
    {"sampling", [](JsonReader& json, TraceClaim& t) { json.read(t.sampling); }},
};
constexpr JsonShape<TraceClaim> kTrace{"MsgTrace", kTraceFields};

struct AccountFields {
  std::vector<ImportClaim> imports;
  std::vector<ExportClaim> exports;
  JsonText limits{"{}"}, default_permissions{"{}"};
  std::vector<JsonText> signing_keys;
  Revocations revocations;
  std::map<std::string, JsonText> mappings;
  ExternalAuthorization external;
  TraceClaim trace;
  bool strict = false;
};
constexpr JsonField<AccountFields> kAccountFields[] = {
    {"imports", [](JsonReader& json, AccountFields& a) { json.read(a.imports, kImport, true); }},
    {"exports", [](JsonReader& json, AccountFields& a) { json.read(a.exports, kExport, true); }},
    {"limits", [](JsonReader& json, AccountFields& a) { json.read(a.limits); }},
    {"signing_keys", [](JsonReader& json, AccountFields& a) { json.read(a.signing_keys); }},
    {"revocations", [](JsonReader& json, AccountFields& a) { json.read(a.revocations); }},
    {"default_permissions",
     [](JsonReader& json, AccountFields& a) { json.read(a.default_permissions); }},
    {"mappings", [](JsonReader& json, AccountFields& a) { json.read(a.mappings); }},
    {"authorization", [](JsonReader& json, AccountFields& a) { json.read(a.external, kExternal); }},
    {"trace", [](JsonReader& json, AccountFields& a) { json.read(a.trace, kTrace); }},
    {"strict_signing_key_usage", [](JsonReader& json, AccountFields& a) { json.read(a.strict); }},
};
constexpr JsonShape<AccountFields> kAccountShape{"Account", kAccountFields};

template <class T>
std::string read_text(const std::string& text, T& out, const JsonShape<T>& shape) {
  JsonReader json(text, false);
  json.read(out, shape);
  return json.fault();
}

int64_t unlimited_unless_positive(int64_t value) { return value > 0 ? value : -1; }

// Builds an account from the parts of its JWT, and stops at the first error.
class AccountBuilder {
 public:
  explicit AccountBuilder(AccountClaims& out) : out_(out) {}

  std::string build(const AccountFields& fields) {
    limits(fields);
    signing_keys(fields.signing_keys);
    out_.strict = fields.strict;
    for (const ExportClaim& e : fields.exports) add(e);
    for (const ImportClaim& i : fields.imports) add(i);
    mappings(fields.mappings);
    external(fields.external);
    trace(fields.trace);
    UserTerms standard;
    check(read_terms(fields.default_permissions.text, standard));
    check(fault_of(standard));
    out_.default_permissions = standard.permissions();
    return fault_;
  }

 private:
  void check(std::string fault) {
    if (fault_.empty()) fault_ = std::move(fault);
  }
  void check_subject(const std::string& subject) {
    if (!proto::is_valid_subject(subject))
      check(proto::quoted(subject) + " is not a valid subject");
  }
  void check_key(const std::string& key) {
    if (!nkey::is_public(key, nkey::Kind::account))
      check(proto::quoted(key) + " is not an account key");
  }

  void limits(const AccountFields& fields) {
    LimitsClaim l;
    check(read_text(fields.limits.text, l, kLimits));
    check(read_text(fields.limits.text, l.storage, kStorage));
    if (l.imports >= 0 && static_cast<int64_t>(fields.imports.size()) > l.imports)
      check("it has more imports than its operator allows");
    if (l.exports >= 0 && static_cast<int64_t>(fields.exports.size()) > l.exports)
      check("it has more exports than its operator allows");
    if (l.exports >= 0 && !l.wildcards && std::ranges::any_of(fields.exports, [](const auto& e) {
          return proto::has_wildcard(e.subject);
        }))
      check("its operator allows no exports with wildcards");
    out_.disallow_bearer = l.disallow_bearer;
    out_.options.limits = {l.conn, l.subs, l.payload, l.leaf};

    // Tiers are for clusters; a single server uses only R1.
    for (const auto& [name, text] : l.tiers) {
      StorageLimits tier;
      check(read_text(text.text, tier, kStorage));
      out_.tiers[name] = jetstream(tier);
    }
    AccountJetStream& js = out_.options.jetstream;
    if (l.tiers.empty())
      js = jetstream(l.storage);
    else if (const auto one = out_.tiers.find("R1"); one != out_.tiers.end())
      js = one->second;
    if (!js.enabled) js = {};
  }

  static AccountJetStream jetstream(const StorageLimits& l) {
    AccountJetStream js;
    js.enabled = l.memory != 0 || l.disk != 0;
    js.max_memory = l.memory;
    js.max_store = l.disk;
    js.max_streams = l.streams;
    js.max_consumers = l.consumers;
    js.max_ack_pending = unlimited_unless_positive(l.max_ack_pending);
    js.memory_max_stream_bytes = unlimited_unless_positive(l.memory_stream);
    js.disk_max_stream_bytes = unlimited_unless_positive(l.disk_stream);
    js.max_bytes_required = l.max_bytes_required;
    return js;
  }

  // Each is a key, or an object with a key and the terms of its users.
  void signing_keys(const std::vector<JsonText>& keys) {
    for (const JsonText& text : keys) {
      JsonReader json(text.text, false);
      std::optional<UserTerms> terms;
      ScopeClaim scope;
      if (text.text.starts_with('"')) {
        json.read(scope.key);
      } else {
        json.read(scope, kScope);
        if (scope.kind != "user_scope")
          check("a signing key has the unknown scope " + proto::quoted(scope.kind));
        terms.emplace();
        terms->max_subscriptions = terms->max_data = terms->max_payload = -1;
        check(read_terms(scope.terms.text, *terms));
        check(fault_of(*terms, true));
      }
      check(json.fault());
      check_key(scope.key);
      out_.signing_keys[scope.key] = std::move(terms);
    }
  }

  void add(const ExportClaim& e) {
    check_subject(e.subject);
    const auto position =
        static_cast<uint32_t>(std::clamp<int64_t>(e.account_token_position, 0, UINT32_MAX));
    if (e.type == "stream") {
      out_.options.stream_exports.push_back({e.subject, {}, position, e.token_required});
      if (!e.revocations.empty()) out_.stream_revocations[e.subject] = e.revocations;
      return;
    }
    if (e.type != "service")
      return check("an export has the unknown type " + proto::quoted(e.type));
    ServiceExport service;
    service.subject = e.subject;
    service.account_token_position = position;
    service.token_required = e.token_required;
    service.response_threshold_ns = e.response_threshold_ns;
    service.allow_trace = e.allow_trace;
    if (e.response_type == "Stream")
      service.response = ServiceResponse::many;
    else if (e.response_type == "Chunked")
      service.response = ServiceResponse::chunked;
    else if (!e.response_type.empty() && e.response_type != "Singleton")
      check("an export has the unknown response type " + proto::quoted(e.response_type));
    if (e.response_threshold_ns < 0) check("the response threshold of an export is negative");
    if (e.latency) {
      check_subject(e.latency->results);
      if (e.latency->sampling < 0 || e.latency->sampling > 100)
        check("the sampling of an export is not a percentage");
      service.latency = {e.latency->results, e.latency->sampling};
    }
    out_.options.service_exports.push_back(std::move(service));
    if (!e.revocations.empty()) out_.service_revocations[e.subject] = e.revocations;
  }

  void add(const ImportClaim& i) {
    check_subject(i.subject);
    check_key(i.account);
    if (!i.local_subject.empty() && !i.to.empty()) check("an import has two local subjects");
    if (i.type == "stream") {
      // The legacy field `to` is a subject prefix.
      out_.options.stream_imports.push_back(
          {i.account, i.subject, i.local_subject, i.to, i.token, i.allow_trace});
    } else if (i.type == "service") {
      // In a legacy service import with `to`, `subject` is the local subject.
      const bool older = !i.to.empty();
      out_.options.service_imports.push_back({i.account, older ? i.to : i.subject,
                                              older ? i.subject : i.local_subject, i.share,
                                              i.token});
    } else {
      check("an import has the unknown type " + proto::quoted(i.type));
    }
  }

  // Leaves out settings that make no sense, as nats-server does.
  void trace(const TraceClaim& claim) {
    if (!proto::is_valid_literal(claim.destination)) return;
    const bool is_share = claim.sampling > 0 && claim.sampling <= 100;
    out_.options.trace = {claim.destination, is_share ? claim.sampling : 100};
  }

  void external(const ExternalAuthorization& service) {
    if (service.auth_users.empty() && !service.allowed_accounts.empty())
      check("allowed accounts of an auth callout need auth_users");
    for (const std::string& user : service.auth_users)
      if (!nkey::is_public(user, nkey::Kind::user))
        check(proto::quoted(user) + " is not a user key");
    if (service.allowed_accounts != std::vector<std::string>{"*"})
      for (const std::string& account : service.allowed_accounts) check_key(account);
    if (!service.xkey.empty() && !nkey::is_public(service.xkey, nkey::Kind::curve))
      check("the xkey of an auth callout is not a public curve key");
  }

  void mappings(const std::map<std::string, JsonText>& claims) {
    for (const auto& [from, text] : claims) {
      check_subject(from);
      JsonReader json(text.text, false);
      std::vector<MappingClaim> targets;
      json.read(targets, kMapping, false);
      check(json.fault());
      SubjectMapping mapping{from, {}};
      std::map<std::string, int64_t> totals;
      for (const MappingClaim& m : targets) {
        const int64_t weight = m.weight == 0 ? 100 : m.weight;
        if (m.weight < 0 || (totals[m.cluster] += weight) > 100)
          check("the weights of the mapping of " + proto::quoted(from) + " exceed 100");
        mapping.targets.push_back({m.subject, static_cast<uint32_t>(weight), m.cluster});
      }
      out_.options.mappings.push_back(std::move(mapping));
    }
  }

  AccountClaims& out_;
  std::string fault_;
};

}  // namespace

bool is_revoked(const Revocations& revocations, const std::string& key, int64_t issued_at) {
  return std::ranges::any_of(std::initializer_list<std::string>{"*", key}, [&](const auto& who) {
    const auto found = revocations.find(who);
    return found != revocations.end() && found->second >= issued_at;
  });
}

Result<std::shared_ptr<const AccountClaims>> decode_account(std::string_view token) {
  const auto bad = [](const std::string& text) {
    return Error{Errc::invalid_argument, 0, "jwt::decode_account",
                 "the JWT of an account: " + text};
  };
  Result<Claims> claims = decode(token, kAccount);
  if (!claims) return claims.take_error();
  auto account = std::make_shared<AccountClaims>();
  account->claims = std::move(claims).value();
  if (!nkey::is_public(account->claims.subject, nkey::Kind::account))
    return bad("its subject is not an account key");
  account->token = token;
  account->options.name = account->claims.subject;
  AccountFields fields;
  std::string fault = read_text(account->claims.nats, fields, kAccountShape);
  if (fault.empty()) fault = AccountBuilder(*account).build(fields);
  if (!fault.empty()) return bad(fault);
  account->revocations = std::move(fields.revocations);
  account->external = std::move(fields.external);
  account->claims.nats.clear();  // already parsed
  return std::shared_ptr<const AccountClaims>(std::move(account));
}

}  // namespace pipit::jwt
