#include "jetstream/stream/storage_limits.h"

#include <algorithm>
#include <utility>

#include "jetstream/store/memory_room.h"
#include "jetstream/store/refusals.h"

namespace pipit::js {
namespace {

constexpr uint64_t kBesideMessage =
    512;  // a memory stream takes less for a message, besides its rounded size
constexpr std::string_view kRetainedStream = "$MQTT_rmsgs";

bool server_has_room(const StreamSetup& stream, uint64_t more) {
  if (stream.store_limit == nullptr) return true;
  const auto limit = static_cast<uint64_t>(stream.store_limit->load(std::memory_order_relaxed));
  return more <= limit && !stream.store->holds_more(limit - more);
}

bool account_has_room(const StreamSetup& stream, uint64_t more) {
  return stream.account == nullptr || stream.account->takes(more);
}

// Returns the most that `bytes` can add to a stream, given its max_bytes.
uint64_t growth_of(const StreamSetup& stream, uint64_t bytes) {
  if (bytes == 0 || stream.config.max_bytes <= 0) return bytes;
  const auto state = stream.store->state_now(stream.id);
  if (!state) return bytes;
  const auto most = static_cast<uint64_t>(stream.config.max_bytes);
  return std::min(bytes, most - std::min(most, state.value().bytes));
}

// The bytes that a stream leaves free for others. An outbox without max_bytes fills whenever its line is down, and retained
// messages stay for ever. Neither deletes, so each may grow only while it holds less than three times what is free.
uint64_t kept_free_by(const StreamSetup& stream) {
  const StreamConfig& config = stream.config;
  const bool is_outbox =
      config.retention == Retention::workqueue && config.metadata.contains(kOutboxKey);
  if (config.max_bytes > 0 || !(is_outbox || stream.name() == kRetainedStream)) return 0;
  const auto state = stream.store->state_now(stream.id);
  return state ? state.value().bytes / 3 : 0;
}

// True if the message takes the place of one that is at least as large. It may read the disk.
bool replaces_as_much(const StreamSetup& stream, const store::NewMessage& message) {
  if (stream.config.max_msgs_per_subject != 1) return false;
  const auto old = stream.store->last(stream.id, message.subject);
  return old.is_found() && message.headers.size() + message.payload.size() <=
                               old.value().headers.size() + old.value().payload.size();
}

}  // namespace

bool has_room(const StreamSetup& stream) { return server_has_room(stream, 0); }

std::optional<JsErr> find_limit_reached(const StreamSetup& stream,
                                        std::span<const store::NewMessage> messages) {
  uint64_t earlier = 0, last = 0;
  for (const store::NewMessage& each : messages)
    if (!each.absent)
      earlier +=
          std::exchange(last, counted_size(stream, each.subject, each.headers, each.payload));
  const auto limit_with = [&](uint64_t more) -> std::optional<JsErr> {
    if (!server_has_room(stream, more)) return JsErr::insufficient_resources;
    if (!account_has_room(stream, more + last)) return JsErr::account_resources_exceeded;
    return {};
  };
  earlier = growth_of(stream, earlier);
  const uint64_t kept_free = kept_free_by(stream);
  const std::optional<JsErr> reached = limit_with(earlier + kept_free);
  if (reached && kept_free > 0 && messages.size() == 1 && replaces_as_much(stream, messages[0]))
    return limit_with(earlier);
  return reached;
}

bool weighs_replaced(const StreamSetup& stream, uint64_t bytes) {
  const uint64_t kept_free = stream.config.max_msgs_per_subject == 1 ? kept_free_by(stream) : 0;
  return kept_free > 0 &&
         !(server_has_room(stream, kept_free) && account_has_room(stream, kept_free + bytes));
}

bool exceeds_a_limit(const StreamSetup& stream, uint64_t messages, uint64_t bytes) {
  if (!has_room(stream) || !account_has_room(stream, bytes)) return true;
  if (stream.memory_store != nullptr &&
      !store::memory_stream_may_grow(*stream.owner, stream.config.max_bytes,
                                     2 * bytes + kBesideMessage))
    return true;
  if (stream.config.discard != Discard::newest) return false;
  store::StreamSettings limits;
  limits.max_msgs = stream.config.max_msgs;
  limits.max_bytes = stream.config.max_bytes;
  const auto state = stream.store->state_now(stream.id);
  return state &&
         !store::admits(limits, state.value().messages + messages, state.value().bytes + bytes);
}

uint64_t counted_size(const StreamSetup& stream, std::string_view subject, std::string_view headers,
                      std::string_view payload) {
  const bool memory = stream.config.storage == StorageKind::memory;
  const auto count = memory ? store::counted_memory : store::counted_bytes;
  return count(subject.size(), headers.size(), payload.size());
}

}  // namespace pipit::js
