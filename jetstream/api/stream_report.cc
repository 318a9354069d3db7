#include "jetstream/api/stream_report.h"

#include <algorithm>

#include "jetstream/config/memory_sizes.h"
#include "jetstream/config/stream_config_json.h"
#include "protocol/to_size.h"

namespace pipit::js {
namespace {

// What one answer lists of deleted sequences; more of them make no difference to anybody.
constexpr size_t kMostListed = 1'000'000;
constexpr uint64_t kBytesOfListed = 64;  // as a range, as text, and in the copies of both

size_t max_listed(const StreamSetup& stream) {
  return to_size(
      std::min<uint64_t>(kMostListed, room_in_transit(stream.memory()) / kBytesOfListed));
}

uint64_t count_deleted(const store::StreamState& state) {
  return state.messages > 0 ? state.last_seq - state.first_seq + 1 - state.messages : 0;
}

void write_deleted(proto::JsonWriter& json, const std::vector<store::SequenceRange>& ranges) {
  if (ranges.empty()) return;
  json.key("deleted").begin_array();
  size_t left = kMostListed;
  for (const store::SequenceRange& range : ranges)
    for (uint64_t seq = range.first; seq <= range.last && left > 0; ++seq, --left) json.value(seq);
  json.end_array();
}

void write_lost(proto::JsonWriter& json, const StreamSetup& stream) {
  const auto lost = stream.store->lost(stream.id);
  if (!lost || lost.value().empty()) return;
  json.key("lost").begin_object().key("msgs").begin_array();
  size_t left = max_listed(stream);
  for (const store::SequenceRange& range : lost.value())
    for (uint64_t seq = range.first; seq <= range.last && left > 0; ++seq, --left) json.value(seq);
  json.end_array().field("bytes", 0).end_object();
}

}  // namespace

std::string check_room_for_deleted(const StreamSetup& stream) {
  const auto state = stream.store->state(stream.id);
  const uint64_t count = state ? std::min<uint64_t>(count_deleted(state.value()), kMostListed) : 0;
  return count <= max_listed(stream) ? std::string() : stream.owner->refuse(count * kBytesOfListed);
}

Result<std::vector<store::SequenceRange>> list_deleted(const StreamSetup& stream) {
  const auto state = stream.store->state(stream.id);
  if (!state || count_deleted(state.value()) == 0) return std::vector<store::SequenceRange>();
  return stream.store->deleted(stream.id, kMostListed);
}

store::Ticket write_state(proto::JsonWriter& json, const StreamSetup& stream,
                          const StateDetails* details) {
  const auto found = stream.store->state(stream.id);
  const store::StreamState state = found ? found.value() : store::StreamState{};
  json.key("state").begin_object();
  json.field("messages", state.messages).field("bytes", state.bytes);
  json.field("first_seq", state.first_seq)
      .field("first_ts", proto::format_unix_ns(state.first_ts_ns));
  json.field("last_seq", state.last_seq).field("last_ts", proto::format_unix_ns(state.last_ts_ns));
  std::optional<uint64_t> subjects = details == nullptr ? std::nullopt : details->subject_count;
  if (!subjects)
    if (const auto count = stream.store->subject_count(stream.id)) subjects = count.value();
  if (subjects.value_or(0) > 0) json.field("num_subjects", *subjects);
  if (details != nullptr && !details->subjects.empty()) {
    json.key("subjects").begin_object();
    for (const auto& [subject, count] : details->subjects) json.field(subject, count);
    json.end_object();
  }
  const uint64_t deleted = count_deleted(state);
  if (deleted > 0) json.field("num_deleted", deleted);
  if (deleted > 0 && details != nullptr) write_deleted(json, details->deleted);
  write_lost(json, stream);
  json.field("consumer_count", stream.consumers->count());
  json.end_object();
  return state.ticket;
}

void write_usage(proto::DocumentWriter& json, const Usage& usage) {
  json.field("memory", usage.memory).field("storage", usage.storage);
  json.field("reserved_memory", usage.reserved_memory);
  json.field("reserved_storage", usage.reserved_storage);
}

store::Ticket write_config_and_state(proto::JsonWriter& json, const Settings& settings,
                                     const StreamSetup& stream, WithServer server,
                                     const StateDetails* details) {
  const ServerIdentity identity{settings.server_version, kApiLevel};
  json.key("config");
  write_stream_config(json, stream.config, server == WithServer::yes ? &identity : nullptr);
  json.field("created", proto::format_unix_ns(stream.created_ns));
  return write_state(json, stream, details);
}

}  // namespace pipit::js
