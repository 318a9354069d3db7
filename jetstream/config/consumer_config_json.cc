#include "jetstream/config/consumer_config_json.h"

#include "jetstream/config/json_members.h"
#include "protocol/json_reader.h"

namespace pipit::js {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;
using proto::JsonWriter;

constexpr std::string_view kDeliverWords[] = {
    "all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"};
constexpr std::string_view kAckWords[] = {"none", "all", "explicit", "flow_control"};
constexpr std::string_view kReplayWords[] = {"instant", "original"};
constexpr std::string_view kPriorityWords[] = {"none", "overflow", "pinned_client", "prioritized"};
constexpr std::string_view kActionTexts[] = {"\"\"", "\"update\"", "\"create\""};

constexpr std::string_view kSpan = "time.Duration";

void read_deliver_policy(JsonReader& json, DeliverPolicy& out) {
  JsonReader ahead = json;
  if (ahead.raw() == "\"undefined\"") {
    json.raw();
    out = DeliverPolicy::all;
    return;
  }
  read_enum(json, out, kDeliverWords);
}

// Reads an enumeration for which nats-server has a different error text.
template <class Enum, size_t N>
void read_text(JsonReader& json, Enum& out, const std::string_view (&texts)[N],
               std::string_view what) {
  const std::string_view raw = json.raw();
  for (size_t i = 0; i < N; ++i)
    if (raw == texts[i]) {
      out = static_cast<Enum>(i);
      return;
    }
  json.abort("unknown " + std::string(what) + ": " + std::string(raw));
}

constexpr std::string_view kPriorityTexts[] = {"\"none\"", "\"overflow\"", "\"pinned_client\"",
                                               "\"prioritized\""};

constexpr JsonField<ConsumerConfig> kConsumerFields[] = {
    {"durable_name", [](JsonReader& json, ConsumerConfig& c) { json.read(c.durable_name); }},
    {"name", [](JsonReader& json, ConsumerConfig& c) { json.read(c.name); }},
    {"description", [](JsonReader& json, ConsumerConfig& c) { json.read(c.description); }},
    {"deliver_policy",
     [](JsonReader& json, ConsumerConfig& c) { read_deliver_policy(json, c.deliver_policy); }},
    {"opt_start_seq", [](JsonReader& json, ConsumerConfig& c) { json.read(c.opt_start_seq); }},
    {"opt_start_time",
     [](JsonReader& json, ConsumerConfig& c) { read_timestamp(json, c.opt_start_time); }},
    {"ack_policy",
     [](JsonReader& json, ConsumerConfig& c) { read_enum(json, c.ack_policy, kAckWords); }},
    {"ack_wait", [](JsonReader& json, ConsumerConfig& c) { json.read(c.ack_wait_ns, kSpan); }},
    {"max_deliver", [](JsonReader& json, ConsumerConfig& c) { json.read(c.max_deliver, "int"); }},
    {"backoff", [](JsonReader& json, ConsumerConfig& c) { json.read(c.backoff_ns, kSpan); }},
    {"filter_subject", [](JsonReader& json, ConsumerConfig& c) { json.read(c.filter_subject); }},
    {"filter_subjects", [](JsonReader& json, ConsumerConfig& c) { json.read(c.filter_subjects); }},
    {"replay_policy",
     [](JsonReader& json, ConsumerConfig& c) { read_enum(json, c.replay_policy, kReplayWords); }},
    {"rate_limit_bps", [](JsonReader& json, ConsumerConfig& c) { json.read(c.rate_limit_bps); }},
    {"sample_freq", [](JsonReader& json, ConsumerConfig& c) { json.read(c.sample_freq); }},
    {"max_waiting", [](JsonReader& json, ConsumerConfig& c) { json.read(c.max_waiting, "int"); }},
    {"max_ack_pending",
     [](JsonReader& json, ConsumerConfig& c) { json.read(c.max_ack_pending, "int"); }},
    {"flow_control", [](JsonReader& json, ConsumerConfig& c) { json.read(c.flow_control); }},
    {"headers_only", [](JsonReader& json, ConsumerConfig& c) { json.read(c.headers_only); }},
    {"max_batch", [](JsonReader& json, ConsumerConfig& c) { json.read(c.max_batch, "int"); }},
    {"max_expires",
     [](JsonReader& json, ConsumerConfig& c) { json.read(c.max_expires_ns, kSpan); }},
    {"max_bytes", [](JsonReader& json, ConsumerConfig& c) { json.read(c.max_bytes, "int"); }},
    {"deliver_subject", [](JsonReader& json, ConsumerConfig& c) { json.read(c.deliver_subject); }},
    {"deliver_group", [](JsonReader& json, ConsumerConfig& c) { json.read(c.deliver_group); }},
    {"idle_heartbeat",
     [](JsonReader& json, ConsumerConfig& c) { json.read(c.idle_heartbeat_ns, kSpan); }},
    {"inactive_threshold",
     [](JsonReader& json, ConsumerConfig& c) { json.read(c.inactive_threshold_ns, kSpan); }},
    {"num_replicas", [](JsonReader& json, ConsumerConfig& c) { json.read(c.num_replicas, "int"); }},
    {"mem_storage", [](JsonReader& json, ConsumerConfig& c) { json.read(c.mem_storage); }},
    {"direct", [](JsonReader& json, ConsumerConfig& c) { json.read(c.direct); }},
    {"sourcing", [](JsonReader& json, ConsumerConfig& c) { json.read(c.sourcing); }},
    {"metadata", [](JsonReader& json, ConsumerConfig& c) { json.read(c.metadata); }},
    {"pause_until",
     [](JsonReader& json, ConsumerConfig& c) { read_timestamp(json, c.pause_until); }},
    {"priority_groups", [](JsonReader& json, ConsumerConfig& c) { json.read(c.priority_groups); }},
    {"priority_policy",
     [](JsonReader& json, ConsumerConfig& c) {
       read_text(json, c.priority_policy, kPriorityTexts, "priority policy");
     }},
    {"priority_timeout",
     [](JsonReader& json, ConsumerConfig& c) { json.read(c.priority_timeout_ns, kSpan); }},
};
constexpr JsonShape<ConsumerConfig> kConsumer{"ConsumerConfig", kConsumerFields};

constexpr JsonField<ConsumerConfigRequest> kConsumerRequestFields[] = {
    {"stream_name", [](JsonReader& json, ConsumerConfigRequest& r) { json.read(r.stream_name); }},
    {"config", [](JsonReader& json, ConsumerConfigRequest& r) { json.read(r.config, kConsumer); }},
    {"action",
     [](JsonReader& json, ConsumerConfigRequest& r) {
       read_text(json, r.action, kActionTexts, "consumer action");
     }},
    {"pedantic", [](JsonReader& json, ConsumerConfigRequest& r) { json.read(r.pedantic); }},
};
constexpr JsonShape<ConsumerConfigRequest> kConsumerRequest{"CreateConsumerRequest",
                                                            kConsumerRequestFields};

constexpr JsonField<StoredConsumer> kStoredConsumerFields[] = {
    {"created",
     [](JsonReader& json, StoredConsumer& s) {
       std::optional<proto::Timestamp> created;
       read_timestamp(json, created);
       if (created) s.created = *created;
     }},
    {"config", [](JsonReader& json, StoredConsumer& s) { json.read(s.config, kConsumer); }},
    {"proven_from", [](JsonReader& json, StoredConsumer& s) { json.read(s.proven_from); }},
    {"lasts_through", [](JsonReader& json, StoredConsumer& s) { json.read(s.lasts_through); }},
};
constexpr JsonShape<StoredConsumer> kStoredConsumer{"FileConsumerInfo", kStoredConsumerFields};

}  // namespace

std::string read_consumer_request(std::string_view body, bool strict, ConsumerConfigRequest& out) {
  return proto::read_json_request(body, strict, out, kConsumerRequest);
}

void write_consumer_config(JsonWriter& json, const ConsumerConfig& config,
                           const ServerIdentity* server) {
  json.begin_object();
  json.field_if_set("durable_name", config.durable_name);
  json.field_if_set("name", config.name);
  json.field_if_set("description", config.description);
  json.field("deliver_policy", word(config.deliver_policy, kDeliverWords));
  json.field_if_set("opt_start_seq", config.opt_start_seq);
  if (config.opt_start_time)
    json.field("opt_start_time", proto::format_rfc3339(*config.opt_start_time));
  json.field("ack_policy", word(config.ack_policy, kAckWords));
  json.field_if_set("ack_wait", config.ack_wait_ns);
  json.field_if_set("max_deliver", config.max_deliver);
  if (!config.backoff_ns.empty()) {
    json.key("backoff").begin_array();
    for (const int64_t span : config.backoff_ns) json.value(span);
    json.end_array();
  }
  json.field_if_set("filter_subject", config.filter_subject);
  json.field_if_set("filter_subjects", config.filter_subjects);
  json.field("replay_policy", word(config.replay_policy, kReplayWords));
  json.field_if_set("rate_limit_bps", config.rate_limit_bps);
  json.field_if_set("sample_freq", config.sample_freq);
  json.field_if_set("max_waiting", config.max_waiting);
  json.field_if_set("max_ack_pending", config.max_ack_pending);
  json.field_if_set("flow_control", config.flow_control);
  json.field_if_set("headers_only", config.headers_only);
  json.field_if_set("max_batch", config.max_batch);
  json.field_if_set("max_expires", config.max_expires_ns);
  json.field_if_set("max_bytes", config.max_bytes);
  json.field_if_set("deliver_subject", config.deliver_subject);
  json.field_if_set("deliver_group", config.deliver_group);
  json.field_if_set("idle_heartbeat", config.idle_heartbeat_ns);
  json.field_if_set("inactive_threshold", config.inactive_threshold_ns);
  json.field("num_replicas", config.num_replicas);
  json.field_if_set("mem_storage", config.mem_storage);
  json.field_if_set("direct", config.direct);
  json.field_if_set("sourcing", config.sourcing);
  write_metadata(json, config.metadata, server);
  if (config.pause_until) json.field("pause_until", proto::format_rfc3339(*config.pause_until));
  json.field_if_set("priority_groups", config.priority_groups);
  if (config.priority_policy != PriorityPolicy::none)
    json.field("priority_policy", word(config.priority_policy, kPriorityWords));
  json.field_if_set("priority_timeout", config.priority_timeout_ns);
  json.end_object();
}

std::string write_stored_consumer(const StoredConsumer& consumer) {
  std::string out;
  JsonWriter json(out);
  json.begin_object();
  json.field("created", proto::format_rfc3339(consumer.created));
  write_consumer_config(json.key("config"), consumer.config);
  json.field_if_set("proven_from", consumer.proven_from);
  json.field_if_set("lasts_through", consumer.lasts_through);
  json.end_object();
  return out;
}

std::optional<StoredConsumer> read_stored_consumer(std::string_view text) {
  const proto::JsonScan scan = proto::scan_json(text);
  if (scan.end != proto::JsonScan::End::value || scan.size != text.size()) return std::nullopt;
  StoredConsumer consumer;
  JsonReader reader(text, false);
  reader.read(consumer, kStoredConsumer);
  if (!reader.fault().empty() || consumer.config.name.empty()) return std::nullopt;
  return consumer;
}

}  // namespace pipit::js
