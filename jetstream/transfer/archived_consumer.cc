#include "jetstream/transfer/archived_consumer.h"

#include <simdjson.h>

#include <charconv>
#include <optional>
#include <utility>

#include "jetstream/archive/byte_stream.h"
#include "jetstream/config/consumer_config_json.h"

namespace pipit::js {
namespace {

namespace dom = simdjson::dom;

void write_pair(proto::JsonWriter& json, const char* name, const SequencePair& pair) {
  json.key(name).begin_object().field("consumer_seq", pair.consumer);
  json.field("stream_seq", pair.stream).end_object();
}

uint64_t number_in(const dom::object& object, const char* name) {
  uint64_t value = 0;
  return object.at_key(name).get(value) == simdjson::SUCCESS ? value : 0;
}

bool read_pair(const dom::object& state, const char* name, SequencePair& pair) {
  dom::object object;
  if (state.at_key(name).get(object) != simdjson::SUCCESS) return false;
  pair = {number_in(object, "consumer_seq"), number_in(object, "stream_seq")};
  return true;
}

std::optional<uint64_t> sequence_of(std::string_view key) {
  uint64_t seq = 0;
  const auto [end, status] = std::from_chars(key.data(), key.data() + key.size(), seq);
  if (status != std::errc() || end != key.data() + key.size()) return {};
  return seq;
}

// Returns false if the state is malformed.
bool read_state(const dom::object& object, DeliveryState::Values& state) {
  if (!read_pair(object, "delivered", state.delivered) ||
      !read_pair(object, "ack_floor", state.ack_floor))
    return false;
  dom::object map;
  if (object.at_key("pending").get(map) == simdjson::SUCCESS)
    for (const auto [key, value] : map) {
      const auto seq = sequence_of(key);
      dom::object pending;
      if (!seq || value.get(pending) != simdjson::SUCCESS) return false;
      int64_t at_ns = 0;
      if (pending.at_key("Timestamp").get(at_ns) != simdjson::SUCCESS) return false;
      state.pending[*seq] = {number_in(pending, "Sequence"), at_ns};
    }
  if (object.at_key("redelivered").get(map) == simdjson::SUCCESS)
    for (const auto [key, value] : map) {
      const auto seq = sequence_of(key);
      uint64_t times = 0;
      if (!seq || value.get(times) != simdjson::SUCCESS) return false;
      state.redelivered[*seq] = times;
    }
  return true;
}

}  // namespace

std::string write_archived_consumer(const ArchivedConsumer& consumer) {
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object();
  if (consumer.created_ns != 0)  // nats-server ignores this field
    json.field("created", proto::format_unix_ns(consumer.created_ns));
  json.key("config");
  write_consumer_config(json, consumer.config);
  json.field_if_set("lasts_through", consumer.lasts_through);
  const DeliveryState::Values& state = consumer.state;
  json.key("state").begin_object();
  write_pair(json, "delivered", state.delivered);
  write_pair(json, "ack_floor", state.ack_floor);
  if (!state.pending.empty()) {
    json.key("pending").begin_object();
    for (const auto& [seq, pending] : state.pending)
      json.key(std::to_string(seq))
          .begin_object()
          .field("Sequence", pending.consumer_seq)
          .field("Timestamp", pending.at_ns)
          .end_object();
    json.end_object();
  }
  if (!state.redelivered.empty()) {
    json.key("redelivered").begin_object();
    for (const auto& [seq, times] : state.redelivered) json.field(std::to_string(seq), times);
    json.end_object();
  }
  json.end_object().end_object();
  return text;
}

Result<ArchivedConsumer> read_archived_consumer(std::string_view name, std::string_view text) {
  const auto fault = [&] {
    return archive::archive_fault("consumer " + std::string(name) + " cannot be read");
  };
  auto stored = read_stored_consumer(text);
  if (!stored) return fault();
  ArchivedConsumer consumer;
  consumer.config = std::move(stored->config);
  if (stored->created.seconds > 0) consumer.created_ns = stored->created.unix_ns();
  if (consumer.config.deliver_policy == DeliverPolicy::last_per_subject)
    consumer.lasts_through = stored->lasts_through;
  if (consumer.config.name != name) return fault();
  dom::parser parser;
  dom::object object, state;
  if (parser.parse(text.data(), text.size()).get(object) != simdjson::SUCCESS ||
      object.at_key("state").get(state) != simdjson::SUCCESS || !read_state(state, consumer.state))
    return fault();
  return consumer;
}

}  // namespace pipit::js
