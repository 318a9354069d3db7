#include "server/config/config_jetstream.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "protocol/ascii.h"
#include "protocol/json_writer.h"
#include "server/config/config_reader.h"

namespace pipit {
namespace {

// What nats-server knows and Pipit does not have: above all what encrypts must not be ignored.
constexpr std::array<std::string_view, 8> kJetstreamNotBuilt = {
    "key", "ek", "encryption_key", "prev_key", "prev_ek", "prev_encryption_key", "cipher", "tpm"};

// Fields of streams and buckets, which a configuration writes in other ways than JSON does.
constexpr std::array<std::string_view, 6> kDurationFields = {
    "max_age", "duplicate_window", "subject_delete_marker_ttl", "inactive_threshold",
    "ttl",     "limit_marker_ttl"};
constexpr std::array<std::string_view, 3> kSizeFields = {"max_bytes", "max_msg_size",
                                                         "max_value_size"};

// The API refuses another word without naming the field or its words.
struct StreamWords {
  std::string_view key, words;
};
constexpr std::array<StreamWords, 5> kStreamWords = {{
    {.key = "retention", .words = "limits, interest, workqueue"},
    {.key = "storage", .words = "file, memory"},
    {.key = "discard", .words = "old, new"},
    {.key = "compression", .words = "none, s2"},
    {.key = "persist_mode", .words = "default, async"},
}};

constexpr int64_t kMax = INT64_MAX;

class JetStreamReader : private ConfigReader {
 public:
  JetStreamReader(ConfigOrigins& origins, ConfigFaults& faults)
      : ConfigReader(origins, faults), o_(origins.options.jetstream) {}
  void value(const ConfigValue& v);
  void stream_list(const ConfigValue& v, std::vector<std::string>& out);

 private:
  void block(const ConfigValue& v);
  void limits(const ConfigValue& v);
  void sync(const ConfigValue& v);
  void compact_interval(const ConfigValue& v);
  void check_words(const ConfigValue& stream);
  void write_json(proto::JsonWriter& json, std::string_view key, const ConfigValue& v);
  int64_t nanoseconds(const ConfigValue& v);
  Handler bytes(int64_t& out, int64_t low);
  Handler queue_limit(int64_t& out);

  JetStreamOptions& o_;
};

void JetStreamReader::value(const ConfigValue& v) {
  if (v.type == Type::boolean) {
    set(o_.enabled, v.boolean, v.at);
    return;
  }
  if (v.type == Type::string) {
    const std::string text = proto::lowered(v.text);
    if (text == "enabled" || text == "enable")
      set(o_.enabled, true, v.at);
    else if (text == "disabled" || text == "disable")
      set(o_.enabled, false, v.at);
    else
      error(v.at, "expected \"enabled\" or \"disabled\", found \"" + v.text + "\"");
    return;
  }
  if (expect(v, Type::map)) block(v);
}

// "always", or how often.
void JetStreamReader::sync(const ConfigValue& v) {
  if (v.type == Type::string && proto::lowered(v.text) == "always") {
    o_.sync_always = true;
    return;
  }
  if (v.type == Type::boolean)
    return error(v.at, "expected \"always\" or a duration, found a boolean");
  o_.sync_always = false;
  quoted_duration(o_.sync_interval_ns)(v);
  if (o_.sync_interval_ns <= 0) error(v.at, "sync_interval must be positive");
}

// A duration; `off` and 0 turn the compaction off.
void JetStreamReader::compact_interval(const ConfigValue& v) {
  if ((v.type == Type::boolean && !v.boolean) || (v.type == Type::integer && v.integer == 0) ||
      (v.type == Type::string && proto::lowered(v.text) == "off"))
    return set(o_.compact_interval_ns, int64_t{0}, v.at);
  quoted_duration(o_.compact_interval_ns)(v);
}

// As everywhere, or in quotes: "64M" is of 1024, and has no B.
ConfigReader::Handler JetStreamReader::bytes(int64_t& out, int64_t low) {
  return [this, &out, low](const ConfigValue& v) {
    if (v.type != Type::string) return integer(out, low, kMax)(v);
    constexpr std::string_view kUnits = "KMGT";
    const size_t unit = v.text.empty() ? std::string_view::npos : kUnits.find(v.text.back());
    int64_t number = -1;
    const char* const last = v.text.data() + v.text.size() - (v.text.empty() ? 0 : 1);
    const char* const end = std::from_chars(v.text.data(), last, number).ptr;
    if (unit == std::string_view::npos || end != last || number < 0 ||
        number > kMax >> (10 * (unit + 1)))
      return error(v.at,
                   "\"" + v.text + "\" is not a size: expected digits followed by K, M, G or T");
    set(out, number << (10 * (unit + 1)), v.at);
  };
}

// 0: what holds without it.
ConfigReader::Handler JetStreamReader::queue_limit(int64_t& out) {
  return [this, &out](const ConfigValue& v) {
    int64_t given = 0;
    bytes(given, 0)(v);
    if (given > 0) set(out, given, v.at);
  };
}

// A plain number has the unit of the API. A small one, or one like `120m`, was meant otherwise and would delete messages.
int64_t JetStreamReader::nanoseconds(const ConfigValue& v) {
  constexpr int64_t kLeastNs = 100 * kNsPerMs;
  int64_t ns = 0;
  if (v.type != Type::integer)
    duration(ns)(v);
  else if (has_size_suffix(v) || (v.integer != 0 && v.integer < kLeastNs))
    error(v.at, "a duration needs a unit and quotes, such as \"30m\"");
  else
    ns = v.integer;
  return ns;
}

// `key` is empty for an element of an array, and for a value in `metadata`.
void JetStreamReader::write_json(proto::JsonWriter& json, std::string_view key,
                                 const ConfigValue& v) {
  if (std::ranges::find(kDurationFields, key) != kDurationFields.end()) {
    json.value(nanoseconds(v));
  } else if (std::ranges::find(kSizeFields, key) != kSizeFields.end()) {
    int64_t size = 0;
    bytes(size, -1)(v);
    json.value(size);
  } else if (v.type == Type::map) {
    json.begin_object();
    for (const ConfigEntry* const entry : v.distinct()) {
      if (entry->used_as_variable) continue;
      json.key(entry->key);
      write_json(json, key == "metadata" ? "" : proto::lowered(entry->key), entry->value);
    }
    json.end_object();
  } else if (v.type == Type::array) {
    json.begin_array();
    for (const ConfigValue& item : v.items) write_json(json, {}, item);
    json.end_array();
  } else if (v.type == Type::boolean) {
    json.value(v.boolean);
  } else if (v.type == Type::integer) {
    json.value(v.integer);
  } else if (key == "subjects") {
    json.begin_array().value(v.text).end_array();
  } else {
    json.value(v.text);
  }
}

void JetStreamReader::check_words(const ConfigValue& stream) {
  for (const auto& [key, words] : kStreamWords) {
    const ConfigEntry* const entry = stream.find(key);
    if (entry == nullptr || entry->used_as_variable) continue;
    const std::string& text = entry->value.text;
    if (entry->value.type == Type::string && text.empty()) continue;
    // The API takes `discard` in any case.
    const std::string word = key == "discard" ? proto::lowered(text) : text;
    if ((", " + std::string(words) + ",").find(" " + word + ",") == std::string::npos)
      error(entry->value.at, std::string(key) + " is one of " + std::string(words));
  }
}

void JetStreamReader::stream_list(const ConfigValue& v, std::vector<std::string>& out) {
  if (!expect(v, Type::array)) return;
  set(out, std::vector<std::string>(v.items.size()), v.at);
  for (size_t i = 0; i < out.size(); ++i) {
    note(&out[i], v.items[i].at);
    proto::JsonWriter json(out[i]);
    if (expect(v.items[i], Type::map)) write_json(json, {}, v.items[i]);
    if (v.items[i].find("name") != nullptr) check_words(v.items[i]);  // a bucket has none
  }
}

void JetStreamReader::limits(const ConfigValue& v) {
  if (!expect(v, Type::map)) return;
  int64_t ignored = 0;  // of clusters
  const Handler consumers = [this](const ConfigValue& value) {
    integer(o_.default_max_consumers, -1, kMax)(value);
    if (o_.default_max_consumers == 0)
      o_.default_max_consumers = JetStreamOptions().default_max_consumers;
  };
  const Handler batch = [this](const ConfigValue& value) {
    if (!expect(value, Type::map)) return;
    walk(value,
         {{"max_inflight_per_stream", integer(o_.max_batch_inflight_per_stream, -1, kMax)},
          {"max_inflight_total", integer(o_.max_batch_inflight_total, -1, kMax)},
          {"max_msgs", integer(o_.max_batch_size, -1, kMax)},
          {"timeout", duration(o_.max_batch_timeout_ns)}},
         {}, "batch of jetstream limits");
  };
  const Table table = {{"max_ack_pending", integer(o_.max_ack_pending, -1, kMax)},
                       {"batch", batch},
                       {"max_ha_assets", integer(ignored, -1, kMax)},
                       {"max_request_batch", integer(o_.max_request_batch, -1, kMax)},
                       {"default_max_consumers", consumers},
                       {"duplicate_window", duration(o_.duplicate_window_max_ns)}};
  walk(v, table, {}, "jetstream limits");
}

void JetStreamReader::block(const ConfigValue& v) {
  set(o_.enabled, true, v.at);
  const Handler on = boolean(o_.enabled);
  const Handler memory = bytes(o_.max_memory_store, -1);
  const Handler file = bytes(o_.max_file_store, -1);
  const Handler folder = text(o_.store_dir);
  const ConfigValue* policy = nullptr;
  const Handler sync_policy = [this, &policy](const ConfigValue& value) {
    policy = &value;
    sync(value);
  };
  int64_t number = 0;
  std::string name;
  // Of clusters: taken and without a meaning here.
  const Handler ignored_number = bytes(number, -1), ignored_text = text(name);
  const Handler ignored_switch = [this](const ConfigValue& value) { expect(value, Type::boolean); };
  const Table table = {
      {"enabled", on},
      {"enable", on},
      {"strict", boolean(o_.strict)},
      {"store_dir", folder},
      {"storedir", folder},
      {"store", folder},
      {"max_memory_store", memory},
      {"max_mem_store", memory},
      {"max_mem", memory},
      {"max_file_store", file},
      {"max_file", file},
      {"domain", text(o_.domain)},
      {"sync_interval", sync_policy},
      {"sync", sync_policy},
      {"compact_interval", [this](const ConfigValue& value) { compact_interval(value); }},
      {"limits", [this](const ConfigValue& value) { limits(value); }},
      {"streams", [this](const ConfigValue& value) { stream_list(value, o_.streams); }},
      {"buckets", [this](const ConfigValue& value) { stream_list(value, o_.buckets); }},
      {"import_nats_store", boolean(o_.import_nats_store)},
      {"max_buffered_msgs", queue_limit(o_.max_buffered_msgs)},
      {"max_buffered_size", queue_limit(o_.max_buffered_size)},
      {"request_queue_limit", queue_limit(o_.request_queue_limit)},
      {"info_queue_limit", ignored_number},
      {"max_concurrent_io", ignored_number},
      {"max_outstanding_catchup", ignored_number},
      {"meta_compact", ignored_number},
      {"meta_compact_size", ignored_number},
      {"meta_compact_sync", ignored_switch},
      {"unique_tag", ignored_text},
      {"extension_hint", ignored_text}};
  walk(v, table, kJetstreamNotBuilt, "jetstream");
  // Not in the handler, because walk() recognises aliases by the single field that they note.
  if (policy != nullptr) note(&o_.sync_always, policy->at);
}

}  // namespace

namespace {

// What the accounts may store together has to fit in what the server has.
void validate_claims(const Options& options, const int64_t& limit, std::string_view name,
                     int64_t AccountJetStream::* claim, ConfigFaults& faults) {
  if (limit <= 0) return;  // it depends on the machine
  int64_t left = limit;
  for (const AccountOptions& account : options.account_options) {
    const int64_t& wanted = account.jetstream.*claim;
    if (!account.jetstream.enabled || wanted <= 0) continue;
    if (wanted > left) {
      faults.errors.push_back(
          contradiction(position_of(options, wanted), position_of(options, limit),
                        "the sum of the accounts' storage limits exceeds " + std::string(name) +
                            " (" + std::to_string(limit) + " bytes)"));
      return;
    }
    left -= wanted;
  }
}

}  // namespace

void read_jetstream(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults) {
  JetStreamReader(origins, faults).value(v);
}

void read_stream_list(const ConfigValue& v, std::vector<std::string>& out, ConfigOrigins& origins,
                      ConfigFaults& faults) {
  JetStreamReader(origins, faults).stream_list(v, out);
}

void validate_jetstream(const Options& options, ConfigFaults& faults) {
  const JetStreamOptions& js = options.jetstream;
  if (!js.enabled) return;
  validate_claims(options, js.max_file_store, "max_file_store", &AccountJetStream::max_store,
                  faults);
  validate_claims(options, js.max_memory_store, "max_memory_store", &AccountJetStream::max_memory,
                  faults);
  if (js.sync_interval_ns <= 0)
    faults.errors.push_back(place_of(options, js.sync_interval_ns) +
                            "sync_interval must be positive");
  if (js.compact_interval_ns != 0 && js.compact_interval_ns < kNsPerSecond)
    faults.errors.push_back(place_of(options, js.compact_interval_ns) +
                            "compact_interval must be at least 1s, or off");
}

}  // namespace pipit
