// Messages for a client in the process whose callbacks are too slow, where ClientOptions::slow_consumer allows that some
// are dropped: they wait in LateMessages until the inbox is empty.
#include "server/broker/reactor.h"
#include "server/client/inproc_client.h"

namespace pipit {
namespace {

// Callbacks run in every turn, so a client with less than this in its inbox keeps up.
constexpr size_t kInboxFull = 256 * 1024;

}  // namespace

bool InprocClient::keep_late(const router::SubRef& ref, const SubscriptionRecord& sub,
                             const proto::Message& message) {
  if (catching_up_ || (late_->empty() && inbox_.bytes() < kInboxFull)) return false;
  if (!late_->keep(ref, sub, message, reactor_.now_ns())) return false;
  if (const uint64_t dropped = late_->take_dropped(); dropped > 0) count_dropped(dropped);
  return true;
}

void InprocClient::take_late() {
  const LateMessages::Late& next = late_->front();
  if (deliver(next.ref, next.held.message, next.held.slab, 0) == Delivered::no) count_dropped(1);
  late_->pop();
}

void InprocClient::take_late_of(uint32_t slot) {
  catching_up_ = true;
  while (late_->has_any_of(slot) && !closing_) take_late();
  catching_up_ = false;
}

void InprocClient::catch_up() {
  if (closing_ || !inbox_.empty()) return;
  catching_up_ = true;
  while (!late_->empty() && inbox_.bytes() < LateMessages::kPortion) take_late();
  catching_up_ = false;
}

}  // namespace pipit
