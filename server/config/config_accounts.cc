#include "server/config/config_accounts.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/accounts/account.h"
#include "server/accounts/import_rules.h"
#include "server/accounts/mapping.h"
#include "server/config/config_authorization.h"
#include "server/config/config_jetstream.h"
#include "server/config/config_reader.h"
#include "server/config/config_slow_consumer.h"
#include "server/crypto/nkey.h"

namespace pipit {
namespace {

constexpr const char* kStreamAndService = "set either stream or service, not both";

class AccountsReader : private ConfigReader {
 public:
  AccountsReader(ConfigOrigins& origins, ConfigFaults& faults)
      : ConfigReader(origins, faults), account_table_(table_of_accounts()) {}
  void accounts(ConfigValue& v);
  void one_key(std::string_view key, const ConfigValue& v, AccountOptions& out) {
    account_ = &out;
    account_table_.at(key)(v);
  }

 private:
  void mappings(const ConfigValue& v, AccountOptions& out);
  void presence(const ConfigValue& v, RoomOptions& out);
  Table table_of_accounts();
  void account(const ConfigEntry& entry);
  void public_key(const ConfigValue& v);
  void limits(const ConfigValue& v, AccountLimits& out);
  void jetstream(const ConfigValue& v, AccountOptions& out);
  void target(const ConfigValue& v, MappingTarget& out);
  void exports(const ConfigValue& v, AccountOptions& out);
  void one_export(const ConfigValue& v, AccountOptions& out);
  void latency(const ConfigValue& v, ServiceLatency& out);
  void imports(const ConfigValue& v, AccountOptions& out);
  void one_import(const ConfigValue& v, AccountOptions& out);
  void trace(const ConfigValue& v, TraceOptions& out);
  std::optional<int32_t> percent(const ConfigValue& v);
  std::optional<int32_t> sampling(const ConfigValue& v);

  // The tables are built once, because there may be 10,000 accounts. These members refer to the
  // account being read.
  AccountOptions* account_ = nullptr;
  const ConfigValue *users_ = nullptr, *permissions_ = nullptr;
  const Table account_table_;
  const AccountUsersReader read_users_ = account_users_reader(origins_, faults_);
};

// 50 or "50%".
std::optional<int32_t> AccountsReader::percent(const ConfigValue& v) {
  int64_t number = -1;
  if (v.type == Type::integer) {
    number = v.integer;
  } else if (v.type == Type::string) {
    std::string_view text = v.text;
    if (text.ends_with('%')) text.remove_suffix(1);
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc() || end != text.data() + text.size()) number = -1;
  }
  if (number >= 0 && number <= 100) return static_cast<int32_t>(number);
  error(v.at, "expected a percentage from 0 to 100");
  return std::nullopt;
}

std::optional<int32_t> AccountsReader::sampling(const ConfigValue& v) {
  const std::optional<int32_t> given = percent(v);
  if (given != 0) return given;
  error(v.at, "bad sampling percentage, should be 1-100");
  return std::nullopt;
}

void AccountsReader::accounts(ConfigValue& v) {
  std::vector<std::string>& names = origins_.options.accounts;
  names.clear();
  note(&names, v.at);
  std::set<std::string> seen;
  const auto add = [this, &names, &seen](const std::string& name, const ConfigPosition& place) {
    if (name == Accounts::kGlobal) error(place, "the account " + name + " is reserved");
    if (!seen.insert(name).second) error(place, "duplicate account " + name);
    names.push_back(name);
  };
  if (v.type == Type::array) {
    for (const ConfigValue& item : v.items)
      if (expect(item, Type::string)) add(item.text, item.at);
    return;
  }
  if (!expect(v, Type::map)) return;
  const std::vector<const ConfigEntry*> counting = v.distinct();
  auto next = counting.begin();
  for (ConfigEntry& entry : v.entries) {
    if (next == counting.end() || *next != &entry) continue;
    ++next;
    if (entry.used_as_variable) continue;
    add(entry.key, entry.value.at);
    users_ = nullptr;
    account(entry);
    // close_for_empty_accounts() needs an empty list of users.
    if (users_ == nullptr || !users_->items.empty()) entry.value.entries = {};
  }
}

ConfigReader::Table AccountsReader::table_of_accounts() {
  const auto maps = [this](const ConfigValue& value) { mappings(value, *account_); };
  const auto traces = [this](const ConfigValue& value) { trace(value, account_->trace); };
  return {
      {"users", [this](const ConfigValue& value) { users_ = &value; }},
      {"default_permissions", [this](const ConfigValue& value) { permissions_ = &value; }},
      {"jetstream", [this](const ConfigValue& value) { jetstream(value, *account_); }},
      {"limits", [this](const ConfigValue& value) { limits(value, account_->limits); }},
      {"mappings", maps},
      {"maps", maps},
      {"nkey", [this](const ConfigValue& value) { public_key(value); }},
      {"exports", [this](const ConfigValue& value) { exports(value, *account_); }},
      {"imports", [this](const ConfigValue& value) { imports(value, *account_); }},
      {"slow_consumer",
       [this](const ConfigValue& value) {
         read_slow_consumer(value, account_->slow_consumer, origins_, faults_);
       }},
      {"history", [this](const ConfigValue& value) { strings(value, account_->rooms.history); }},
      {"presence", [this](const ConfigValue& value) { presence(value, account_->rooms); }},
      {"moderators",
       [this](const ConfigValue& value) { strings(value, account_->rooms.moderators); }},
      {"msg_trace", traces},
      {"trace_dest", traces}};
}

void AccountsReader::account(const ConfigEntry& entry) {
  if (!expect(entry.value, Type::map)) return;
  AccountOptions& out = origins_.options.account_options.emplace_back();
  set(out.name, entry.key, entry.value.at);
  account_ = &out;
  users_ = permissions_ = nullptr;
  walk(entry.value, account_table_, {}, "accounts");
  read_users_(users_, permissions_, out);
  if (out == AccountOptions{.name = out.name}) origins_.options.account_options.pop_back();
}

// Subjects, or a map with them and `grace`.
void AccountsReader::presence(const ConfigValue& v, RoomOptions& out) {
  const Handler subjects = [this, &out](const ConfigValue& value) { strings(value, out.presence); };
  if (v.type != Type::map) return subjects(v);
  walk(v, {{"subjects", subjects}, {"grace", seconds(out.presence_grace_ns)}}, {}, "presence");
}

// The key is only validated, because accounts are identified by name.
void AccountsReader::public_key(const ConfigValue& v) {
  if (expect(v, Type::string) && !nkey::is_public(v.text, nkey::Kind::account))
    error(v.at, proto::quoted(v.text) + " is not a public account key");
}

// A destination, or a map with one and a share of the messages.
void AccountsReader::trace(const ConfigValue& v, TraceOptions& out) {
  const auto destination = [&](const ConfigValue& value) {
    if (!expect(value, Type::string)) return;
    if (!proto::is_valid_literal(value.text))
      return error(value.at, "trace destination " + proto::quoted(value.text) + " is not valid");
    set(out.destination, value.text, value.at);
  };
  if (v.type == Type::string) return destination(v);
  if (!expect(v, Type::map)) return;
  walk(v,
       {{"dest", destination},
        {"sampling",
         [&](const ConfigValue& value) {
           if (const auto given = sampling(value)) out.sampling = *given;
         }}},
       {}, "message trace");
  if (!out.destination.empty() || out.sampling == 100) return;
  out.sampling = 100;
  faults_.warnings.push_back(
      v.at.error("trace destination sampling ignored since no destination was set"));
}

void AccountsReader::limits(const ConfigValue& v, AccountLimits& out) {
  if (!expect(v, Type::map)) return;
  const auto number = [this](int64_t& field) { return integer(field, INT32_MIN, INT32_MAX); };
  walk(v,
       {{"max_connections", number(out.max_connections)},
        {"max_conn", number(out.max_connections)},
        {"max_subscriptions", number(out.max_subscriptions)},
        {"max_subs", number(out.max_subscriptions)},
        {"max_payload", number(out.max_payload)},
        {"max_pay", number(out.max_payload)},
        {"max_leafnodes", number(out.max_leafnodes)},
        {"max_leafs", number(out.max_leafnodes)}},
       {}, "limits");
}

void AccountsReader::jetstream(const ConfigValue& v, AccountOptions& out) {
  AccountJetStream& js = out.jetstream;
  if (v.type == Type::string) {
    const std::string word = proto::lowered(v.text);
    if (word != "enabled" && word != "enable" && !asks_for_nothing(v))
      return error(v.at, "expected \"enabled\" or \"disabled\", found \"" + v.text + "\"");
  } else if (v.type == Type::map) {
    Table table;
    const auto number = [&](int64_t& field, std::initializer_list<const char*> names) {
      for (const char* name : names) table[name] = integer(field, INT64_MIN, INT64_MAX);
    };
    number(js.max_memory, {"max_memory", "max_mem", "mem", "memory"});
    number(js.max_store, {"max_store", "max_file", "max_disk", "store", "disk"});
    number(js.max_streams, {"max_streams"});
    // For nats-server `streams` is another name of max_streams.
    table["streams"] = [this, &js](const ConfigValue& value) {
      if (value.type != Type::array) return integer(js.max_streams, INT64_MIN, INT64_MAX)(value);
      read_stream_list(value, js.streams, origins_, faults_);
    };
    table["buckets"] = [this, &js](const ConfigValue& value) {
      read_stream_list(value, js.buckets, origins_, faults_);
    };
    number(js.max_consumers, {"max_consumers", "consumers"});
    number(js.max_ack_pending, {"max_ack_pending"});
    number(js.memory_max_stream_bytes, {"mem_max_stream_bytes", "memory_max_stream_bytes"});
    number(js.disk_max_stream_bytes, {"disk_max_stream_bytes", "store_max_stream_bytes"});
    for (const char* name : {"max_bytes_required", "max_stream_bytes", "max_bytes"})
      table[name] = boolean(js.max_bytes_required);
    // It concerns clusters only.
    table["cluster_traffic"] = [this](const ConfigValue& value) {
      if (expect(value, Type::string) && value.text != "system" && value.text != "owner" &&
          !value.text.empty())
        error(value.at, "expected \"system\" or \"owner\"");
    };
    walk(v, table, {}, "jetstream");
  } else if (!expect(v, Type::boolean)) {
    return;
  }
  if (v.type != Type::map && asks_for_nothing(v)) return;
  set(js.enabled, true, v.at);
  // Supports programs that know only one JetStream account.
  std::string& first = origins_.options.jetstream.account;
  if (first.empty()) set(first, out.name, v.at);
}

void AccountsReader::mappings(const ConfigValue& v, AccountOptions& out) {
  if (!expect(v, Type::map)) return;
  make_room(out.mappings, v.entries.size());
  for (const ConfigEntry* const each : v.distinct()) {
    const ConfigEntry& entry = *each;
    if (entry.used_as_variable) continue;
    SubjectMapping& mapping = out.mappings.emplace_back();
    set(mapping.from, entry.key, entry.value.at);
    const ConfigValue& to = entry.value;
    if (to.type == Type::string)
      mapping.targets.push_back({to.text, 100, {}});
    else if (to.type == Type::array)
      for (const ConfigValue& item : to.items) target(item, mapping.targets.emplace_back());
    else
      target(to, mapping.targets.emplace_back());
  }
}

void AccountsReader::target(const ConfigValue& v, MappingTarget& out) {
  if (!expect(v, Type::map)) return;
  bool weighted = false;
  walk(v,
       {{"destination", text(out.subject)},
        {"dest", text(out.subject)},
        {"cluster", text(out.cluster)},
        {"weight",
         [&](const ConfigValue& value) {
           weighted = true;
           if (const auto given = percent(value)) out.weight = static_cast<uint32_t>(*given);
         }}},
       {}, "mappings");
  if (!weighted)
    error(v.at, "a weight is missing for the destination " + proto::quoted(out.subject));
}

void AccountsReader::exports(const ConfigValue& v, AccountOptions& out) {
  if (!expect(v, Type::array)) return;
  make_room(out.stream_exports, v.items.size());
  make_room(out.service_exports, v.items.size());
  for (const ConfigValue& item : v.items)
    if (expect(item, Type::map)) one_export(item, out);
}

void AccountsReader::one_export(const ConfigValue& v, AccountOptions& out) {
  ServiceExport given;
  std::string stream, service;
  const ConfigValue* of_service = nullptr;  // a key that is valid only for services
  const ConfigValue* traced = nullptr;
  const ConfigPosition* place = nullptr;
  const auto subject = [&](std::string& into) {
    return [this, &into, &place](const ConfigValue& value) {
      place = &value.at;
      if (expect(value, Type::string)) into = value.text;
    };
  };
  const auto response = [&](const ConfigValue& value) {
    of_service = &value;
    if (!expect(value, Type::string)) return;
    const std::string word = proto::lowered(value.text);
    if (word == "single" || word == "singleton")
      given.response = ServiceResponse::one;
    else if (word == "stream")
      given.response = ServiceResponse::many;
    else if (word == "chunk" || word == "chunked")
      given.response = ServiceResponse::chunked;
    else
      error(value.at, "unknown response type: " + proto::quoted(value.text));
  };
  const auto threshold = [&](const ConfigValue& value) {
    of_service = &value;
    duration(given.response_threshold_ns)(value);
  };
  Table table = {{"stream", subject(stream)},
                 {"service", subject(service)},
                 {"response", response},
                 {"response_type", response},
                 {"accounts", [&](const ConfigValue& value) { strings(value, given.accounts); }},
                 {"latency",
                  [&](const ConfigValue& value) {
                    of_service = &value;
                    latency(value, given.latency);
                  }},
                 {"account_token_position", integer(given.account_token_position, 0, UINT32_MAX)},
                 {"allow_trace", [&](const ConfigValue& value) {
                    traced = &value;
                    boolean(given.allow_trace)(value);
                  }}};
  for (const char* name : {"threshold", "response_threshold", "response_max_time", "response_time"})
    table[name] = threshold;
  const size_t faults = faults_.errors.size();
  walk(v, table, {}, "exports");
  if (faults_.errors.size() > faults) return;
  if (place == nullptr) return error(v.at, "an export needs a stream or a service");
  if (!stream.empty() && !service.empty()) return error(v.at, kStreamAndService);
  if (stream.empty()) {
    given.subject = service;
    out.service_exports.push_back(std::move(given));
    note(&out.service_exports.back().subject, *place);
  } else if (of_service != nullptr) {
    error(of_service->at, "only services have responses and latency");
  } else if (traced != nullptr) {
    error(traced->at, "allow_trace belongs to the export of a service, or the import of a stream");
  } else {
    out.stream_exports.push_back(
        {stream, std::move(given.accounts), given.account_token_position, false});
    note(&out.stream_exports.back().subject, *place);
  }
}

void AccountsReader::latency(const ConfigValue& v, ServiceLatency& out) {
  if (v.type == Type::string) {
    out.subject = v.text;
    return;
  }
  if (!expect(v, Type::map)) return;
  walk(v,
       {{"subject", text(out.subject)},
        {"sampling",
         [&](const ConfigValue& value) {
           if (value.type == Type::string && proto::lowered(value.text) == "headers")
             out.sampling = 0;
           else if (const auto given = sampling(value))
             out.sampling = *given;
         }}},
       {}, "latency");
  if (out.subject.empty()) error(v.at, "latency needs a subject");
}

void AccountsReader::imports(const ConfigValue& v, AccountOptions& out) {
  if (!expect(v, Type::array)) return;
  make_room(out.stream_imports, v.items.size());
  make_room(out.service_imports, v.items.size());
  for (const ConfigValue& item : v.items)
    if (expect(item, Type::map)) one_import(item, out);
}

void AccountsReader::one_import(const ConfigValue& v, AccountOptions& out) {
  struct From {
    std::string account, subject;
    const ConfigPosition* place = nullptr;
  } stream, service;
  std::string prefix, to;
  bool share = false, allow_trace = false;
  const ConfigValue* traced = nullptr;
  const auto from = [&](From& into) {
    return [this, &into](const ConfigValue& value) {
      into.place = &value.at;
      if (!expect(value, Type::map)) return;
      walk(value, {{"account", text(into.account)}, {"subject", text(into.subject)}}, {},
           "imports");
      if (into.account.empty() || into.subject.empty())
        error(value.at, "an account and a subject are required");
    };
  };
  const size_t faults = faults_.errors.size();
  walk(v,
       {{"stream", from(stream)},
        {"service", from(service)},
        {"prefix", text(prefix)},
        {"to", text(to)},
        {"share", boolean(share)},
        {"allow_trace",
         [&](const ConfigValue& value) {
           traced = &value;
           boolean(allow_trace)(value);
         }}},
       {}, "imports");
  if (faults_.errors.size() > faults) return;
  if (stream.place == nullptr && service.place == nullptr)
    return error(v.at, "an import needs a stream or a service");
  if (stream.place != nullptr && service.place != nullptr) return error(v.at, kStreamAndService);
  if (stream.place != nullptr) {
    if (!prefix.empty() && !to.empty())
      return error(v.at, "a stream import cannot have both a prefix and a `to`");
    out.stream_imports.push_back({stream.account, stream.subject, to, prefix, {}, allow_trace});
    note(&out.stream_imports.back().subject, *stream.place);
  } else if (traced != nullptr) {
    error(traced->at, "allow_trace belongs to the export of a service, or the import of a stream");
  } else {
    out.service_imports.push_back({service.account, service.subject, to, share, {}});
    note(&out.service_imports.back().subject, *service.place);
  }
}

}  // namespace

void reserve_accounts(const ConfigValue& root, Options& options) {
  size_t count = 1;  // the global one
  for (const ConfigEntry& entry : root.entries)
    if (proto::lowered(entry.key) == "accounts") count += entry.value.entries.size();
  options.account_options.reserve(options.account_options.size() + count);
}

void read_accounts(ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults) {
  AccountsReader(origins, faults).accounts(v);
}

void read_global_account_key(std::string_view key, const ConfigValue& v, ConfigOrigins& origins,
                             ConfigFaults& faults) {
  std::vector<AccountOptions>& all = origins.options.account_options;
  auto global = std::ranges::find(all, Accounts::kGlobal, &AccountOptions::name);
  if (global == all.end()) {
    all.emplace_back().name = Accounts::kGlobal;
    global = all.end() - 1;
  }
  AccountsReader(origins, faults).one_key(key, v, *global);
}

void validate_accounts(const Options& options, ConfigFaults& faults) {
  if (options.account_options.empty()) return;
  std::set<std::string_view> names(options.accounts.begin(), options.accounts.end());
  ImportRules rules;
  for (const std::string& name : options.accounts)
    rules.set(std::make_shared<AccountOptions>(AccountOptions{.name = name}));
  std::set<std::string_view> seen;
  const auto said = [&](const auto& field, std::string_view what, const std::string& fault) {
    if (!fault.empty())
      faults.errors.push_back(
          error_at(position_of(options, field),
                   std::string(what) + " " + proto::quoted(field) + ": " + fault));
  };
  for (const AccountOptions& account : options.account_options) {
    if (account.name != Accounts::kGlobal && !names.contains(account.name))
      said(account.name, "options of the account", "there is no such account");
    if (!seen.insert(account.name).second)
      said(account.name, "options of the account", "they are defined twice");
    for (const SubjectMapping& mapping : account.mappings)
      said(mapping.from, "mapping of", Mappings::fault_of(mapping, account.name));
    if (const std::string& to = account.trace.destination; !to.empty())
      said(to, "trace destination", proto::is_valid_literal(to) ? "" : "it is not a valid subject");
    for (const StreamExport& one : account.stream_exports)
      said(one.subject, "stream export", ImportRules::fault_of(one, account.name, &names));
    for (const ServiceExport& one : account.service_exports)
      said(one.subject, "service export", ImportRules::fault_of(one, account, &names));
    rules.set(std::make_shared<AccountOptions>(account));
  }
  const auto try_all = [&](auto list, std::string_view what) {
    for (const AccountOptions& account : options.account_options)
      for (const auto& one : account.*list) {
        std::string fault;
        rules.add(account.name, one, fault);
        said(one.subject, what, fault);
      }
  };
  try_all(&AccountOptions::stream_imports, "stream import");
  try_all(&AccountOptions::service_imports, "service import");
}

}  // namespace pipit
