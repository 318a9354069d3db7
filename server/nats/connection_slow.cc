// Messages for a client that reads too slowly, where `slow_consumer` allows that some are dropped: they wait in
// ConflationQueue instead of Outbound, until the socket has room and no PONG is overdue.
#include "server/nats/connection_slow.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "protocol/to_size.h"
#include "server/broker/backpressure/slow_consumer.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/nats/connection.h"

namespace pipit {
namespace {

// What one client is sent before others get their turn.
constexpr size_t kCaughtUpAtOnce = 1024 * 1024;

}  // namespace

void Connection::take_slow_rules() {
  const Settings& now = reactor_.settings();
  const std::vector<SlowConsumerRule> rules = admission_.slow_consumer_rules();
  if (late_ == nullptr) {
    if (rules.empty()) return;
    late_ = std::make_unique<SlowReader>(*this, &Connection::catch_up);
  }
  late_->messages.change_rules(rules, to_size(now.options.max_pending));
  stream_->keep_unsent_below(rules.empty() ? 0 : ConflationQueue::kUnsentMax);
}

// While the server does not read from the client, its PONG may wait unread.
bool Connection::reads_too_slowly() const {
  return blocked_ || (!pauses().any() && late_->receipts.is_behind(reactor_.now_ns()));
}

void Connection::ask_for_receipt() {
  if (!is_http() && stats_.traffic().out_msgs > 0 && late_->messages.has_rules() &&
      late_->receipts.wants_ping(outbound_.pending(), reactor_.now_ns()))
    append_ping();
}

void Connection::take_receipt() {
  if (late_->receipts.ponged(reactor_.now_ns())) {
    append_ping();
    queued();
  }
  if (!late_->messages.empty()) reactor_.timers().arm(late_->timer, reactor_.after(0));
}

// No PONG may come, so a timer checks whether messages still have to wait.
void Connection::await_receipt() {
  if (!blocked_ && !late_->timer.armed())
    reactor_.timers().arm(late_->timer, reactor_.after(ReadReceipts::kPatienceNs));
}

void Connection::renew_unjudged() {
  const bool may_keep = late_ != nullptr && (reads_too_slowly() || !late_->messages.empty());
  const size_t behind = to_size(reactor_.settings().options.max_pending) / 4 * 3;
  unjudged_max_ = may_keep ? 0 : std::min(behind, consumer_pause_limit(reactor_));
}

bool Connection::keep_late(const router::SubRef& ref, const SubscriptionRecord& sub,
                           const proto::Message& message) {
  ConflationQueue& late = late_->messages;
  if (late_->catching_up) return false;
  if (late.empty() && !reads_too_slowly()) {
    renew_unjudged();
    return false;
  }
  if (!late.keep(ref, sub, message, reactor_.now_ns())) {
    late_->owes = true;
    return false;
  }
  if (const uint64_t dropped = late.take_dropped(); dropped > 0) count_dropped(*this, dropped);
  await_receipt();
  count_buffers();
  return true;
}

void Connection::send_late() {
  const ConflationQueue::Late& next = late_->messages.front();
  if (deliver(next.ref, next.held.message, next.held.slab, 0) == Delivered::no)
    count_dropped(*this, 1);
  late_->messages.pop();
}

// Messages of other subscriptions that wait before them are sent, too, so that none has to be searched for.
void Connection::send_late_of(const SubscriptionRecord& sub) {
  const uint32_t slot = sub.slot;
  late_->catching_up = true;
  while (late_->messages.has_any_of(slot) && !closing_) send_late();
  late_->catching_up = false;
}

void Connection::catch_up() { send_late_until(&Connection::reads_too_slowly); }

// Clients take a PONG as a sign that they have received all earlier messages.
void Connection::send_late_before_pong() {
  if (!late_->messages.empty()) send_late_until(&Connection::is_blocked);
}

void Connection::send_late_until(bool (Connection::*has_enough)() const) {
  if (blocked_ || closing_) return;
  ConflationQueue& late = late_->messages;
  late_->owes = false;
  late_->catching_up = true;
  for (size_t sent = 0; !late.empty() && !(this->*has_enough)() && !closing_;) {
    if (sent >= kCaughtUpAtOnce) {
      reactor_.timers().arm(late_->timer, reactor_.after(0));
      break;
    }
    send_late();
    if (outbound_.pending() < ConflationQueue::kPortion && !late.empty()) continue;
    sent += outbound_.pending();
    flush();
  }
  late_->catching_up = false;
  if (!late.empty()) await_receipt();
  renew_unjudged();
  count_buffers();
}

}  // namespace pipit
