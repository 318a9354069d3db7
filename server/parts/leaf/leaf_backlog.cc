// This part of LeafLink applies the verdicts of LinkThrottle, and keeps the backlog within max_pending and `memory_limit`.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "protocol/errors.h"
#include "protocol/jetstream/ack_subject.h"
#include "protocol/quote.h"
#include "protocol/to_size.h"
#include "server/broker/backpressure/slow_consumer.h"
#include "server/broker/broker.h"
#include "server/broker/link_id.h"
#include "server/broker/mqtt_subjects.h"
#include "server/broker/reactor.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/parts/leaf/leaf_link.h"

namespace pipit {
namespace {

// Bytes beyond max_pending for the last message of each publisher that pauses, and for messages of the server itself.
constexpr size_t kLeafReserve = size_t{128} << 20;
// A link that is not read for long is closed by its other side, and holds up all its other clients meanwhile.
constexpr int64_t kLongestLinkPauseNs = kNsPerSecond;
// With this much memory left, UploadQueue still admits messages of the default max_payload.
constexpr uint64_t kLeastLeftForOthers = uint64_t{4} << 20;
constexpr size_t kAroundMessage = 16;  // about the bytes of the protocol

}  // namespace

// A small backlog is in transit, so a link works even while no memory is free. A larger one is charged whole, or other
// owners would take the same bytes as free.
void LeafLink::update_room() {
  uint64_t room = to_size(reactor_.settings().options.max_pending);
  if (const uint64_t limit = broker_.memory.limit(); limit != 0 && joined_) {
    const uint64_t in_transit = sizes::kLinkInTransit.of(limit);
    const uint64_t memory = outbound_.memory(), pending = outbound_.pending();
    // A charge that is set to 0 keeps its rounding, and UploadQueue would wait for that.
    if (memory > in_transit)
      backlog_charge_.set(to_size(memory));
    else if (backlog_charge_.bytes() > 0)
      backlog_charge_ = {backlog_charge_.owner(), MemoryKind::link_buffers};
    uint64_t threshold =
        std::max(in_transit, backlog_charge_.bytes() + backlog_charge_.owner()->room());
    // A few bytes may keep a whole slab alive.
    constexpr uint64_t kScale = 256;
    if (memory > pending && memory > in_transit / 2)
      threshold = threshold * std::max<uint64_t>(pending * kScale / memory, 1) / kScale;
    room = std::min(room, threshold);
  }
  throttle_.set_room(to_size(room));
}

Delivered LeafLink::check_backlog(const proto::Message& message, size_t size, uint64_t origin_cid) {
  using Verdict = LinkThrottle::Verdict;
  if (!blocked_) flush_written();
  update_room();
  const size_t pending = outbound_.pending();
  if (pending + size <= throttle_.consumer_limit()) return Delivered::yes;

  const Delivery& delivery = reactor_.delivery();
  LinkThrottle::Message checked{
      .publisher = delivery.publisher(),
      .bytes = size + message.subject.size() + message.reply.size() + kAroundMessage,
      .is_from_consumer = is_from_consumer(message, origin_cid),
      // Deliveries from other servers' consumers never close a link either.
      .is_at_hub = !leads_to_hub() && !message.reply.starts_with(js::kAckPrefix)};
  const bool is_behind = pending > 0 && pending + size > throttle_.publisher_limit();
  if (is_behind && reactor_.settings().options.no_fast_producer_stall && !checked.is_from_consumer)
    return Delivered::no;
  checked.reaches_others =
      checked.is_at_hub &&
      delivery.reaches_others(*this, message.subject.starts_with(kMqttSubjects));
  const Verdict verdict = throttle_.check(checked, pending);
  switch (verdict) {
    case Verdict::pass:
      break;
    case Verdict::stall:
      stats_.count_stall();
      break;
    case Verdict::pause_consumer:
      if (paused_consumers_.pause(reactor_, origin(), checked.publisher)) stats_.count_stall();
      break;
    case Verdict::pause_publisher:
      if (!paused_publishers_.pause(reactor_, origin(), checked.publisher)) break;
      stats_.count_stall();
      if ((origin_cid & kOfLink) != 0 && !long_pause_timer_.armed())
        reactor_.timers().arm(long_pause_timer_, reactor_.after(kLongestLinkPauseNs));
      break;
    case Verdict::full:
      if (paused_publishers_.pause(reactor_, origin(), checked.publisher)) stats_.count_stall();
      if (!close_timer_.armed())
        reactor_.await_peer(close_timer_, throttle_.begin_grace(reactor_.now_ns()));
      break;
  }
  // The server's own endpoints do not wait, and other links only until the timer ends.
  const bool ignores_pause = verdict == Verdict::pause_publisher && !checked.publisher.is_client &&
                             ((origin_cid & kOfLink) == 0 || !long_pause_timer_.armed());
  if (is_behind && overflows(size, ignores_pause)) return Delivered::no;
  return verdict == Verdict::stall ? Delivered::behind : Delivered::yes;
}

// Drops a message only if the server would otherwise exceed its limit. Senders that cannot pause
// must leave a reserve for the others.
bool LeafLink::overflows(size_t size, bool ignores_pause) {
  const size_t pending = outbound_.pending();
  const uint64_t in_transit = sizes::kLinkInTransit.of(broker_.memory.limit());
  const uint64_t reserve = ignores_pause ? std::max(in_transit, kLeastLeftForOthers) : 0;
  const bool lacks_memory = backlog_charge_.bytes() > 0 &&
                            !backlog_charge_.owner()->may_grow(size) &&
                            broker_.memory.excess() + static_cast<int64_t>(reserve) > 0;
  if (!lacks_memory &&
      pending + size <= to_size(reactor_.settings().options.max_pending) + kLeafReserve)
    return false;
  ++reactor_.counters().dropped_msgs;
  if (!std::exchange(overflows_, true))
    say(LogLevel::warning,
        "messages for \"" + peer_.server_name + "\" are dropped: " +
            (lacks_memory ? backlog_charge_.owner()->refuse(size)
                          : std::to_string(pending) + " bytes are queued for the link"));
  return true;
}

void LeafLink::resume_if_room() {
  update_room();
  const size_t pending = outbound_.pending();
  if (pending > throttle_.publisher_limit()) return;
  // Consumers also get a turn with the publishers, or a long upload would stop them.
  if (pending <= throttle_.consumer_limit() || !paused_publishers_.empty())
    paused_consumers_.resume_all(reactor_, origin());
  resume_publishers();
}

void LeafLink::resume_publishers() {
  overflows_ = false;
  if (close_timer_.armed()) throttle_.end_grace(reactor_.now_ns(), reactor_.peer_time());
  reactor_.timers().cancel(close_timer_);
  reactor_.timers().cancel(long_pause_timer_);
  paused_publishers_.resume_all(reactor_, origin());
}

// Their further messages go into the reserve of this link.
void LeafLink::resume_links() { paused_publishers_.resume_links(reactor_, origin()); }

void LeafLink::close_as_slow() {
  const bool by_memory = throttle_.room() < to_size(reactor_.settings().options.max_pending);
  close_slow_consumer(*this, proto::CloseReason::slow_consumer_pending,
                      "the link to " + proto::quoted(peer_.server_name) + " is full with " +
                          std::to_string(outbound_.pending()) + " bytes (" +
                          (by_memory ? "memory_limit" : "max_pending") +
                          "), and its publishers also send to others");
}

MessageCount LeafLink::pending_messages() const {
  MessageCount count = outbound_.messages();
  if (gathered_.is_waiting) count += count_of(gathered_.message);
  return count;
}

// A link to a hub is not closed for memory; the write deadline closes it if it takes no bytes. But overflows() bounds only
// messages, so a hub that asks for PONGs and does not read them must not break the limit.
ClientBacklog LeafLink::backlog() const {
  const bool is_spared =
      joined_ && leads_to_hub() && outbound_.pending() < broker_.memory.limit() / 8 * 7;
  return is_spared ? ClientBacklog() : SocketEndpoint::backlog();
}

}  // namespace pipit
