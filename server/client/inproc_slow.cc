// Applies ClientOptions::slow_consumer. While an in-process client's callbacks are behind,
// droppable messages wait in a ConflationQueue, and move to the inbox in batches.
#include "server/broker/backpressure/slow_consumer.h"
#include "server/broker/reactor.h"
#include "server/client/inproc_client.h"
#include "server/client/inproc_clients.h"

namespace pipit {
namespace {

// Quick callbacks run in every turn, so a client with less than this in its inbox keeps up.
constexpr size_t kInboxFull = 256 * 1024;

}  // namespace

bool InprocClient::keep_late(const router::SubRef& ref, const SubscriptionRecord& sub,
                             const proto::Message& message) {
  if (catching_up_ || (late_->empty() && !behind_ && inbox_.bytes() < kInboxFull)) return false;
  if (!late_->keep(ref, sub, message, reactor_.now_ns())) return false;
  if (const uint64_t dropped = late_->take_dropped(); dropped > 0) {
    count_dropped(*this, dropped);
    link_->dropped.fetch_add(dropped, std::memory_order_relaxed);
  }
  count_buffers();
  return true;
}

bool InprocClient::is_out_of_time() const {
  return InprocClients::of(reactor_).pace().is_used_up(share_);
}

void InprocClient::run_paced(Inbox::Entry& entry) {
  const int64_t began_ns = reactor_.after(0);
  run_callback(entry);
  const int64_t taken_ns = reactor_.after(0) - began_ns;
  if (late_ != nullptr) InprocClients::of(reactor_).pace().charge(share_, taken_ns);
  if (backlog_.is_full()) backlog_.charge(entry.bytes(), taken_ns);
}

void InprocClient::take_late() {
  const ConflationQueue::Late& next = late_->front();
  if (deliver(next.ref, next.held.message, next.held.slab, 0) == Delivered::no)
    count_dropped(*this, 1);
  late_->pop();
}

void InprocClient::take_late_of(uint32_t slot) {
  catching_up_ = true;
  while (late_->has_any_of(slot) && !closing_) take_late();
  catching_up_ = false;
}

// A message in the inbox cannot be replaced by a newer one, so a portion is little more than the callbacks have just taken.
// Messages that must not be dropped may keep the inbox from ever being empty. The portion then grows by their number.
void InprocClient::catch_up(size_t ran) {
  behind_ = !inbox_.empty() && (behind_ || is_out_of_time() || slice_.is_over());
  if (closing_ || late_->empty() || inbox_.popped() < portion_end_) return;
  const uint64_t through = inbox_.pushed() + 2 * ran + 1 + (inbox_.pushed() - inbox_.popped());
  const size_t most_bytes = inbox_.bytes() + ConflationQueue::kPortion;
  catching_up_ = true;
  while (!late_->empty() && inbox_.pushed() < through && inbox_.bytes() < most_bytes) take_late();
  catching_up_ = false;
  portion_end_ = inbox_.pushed();
}

bool InprocClient::has_caught_up_with(Fence& fence) const {
  if (fence.late == 0) return true;
  if (late_->has_any_until(fence.late)) return false;
  fence.late = 0;
  fence.messages = inbox_.pushed();
  return true;
}

}  // namespace pipit
