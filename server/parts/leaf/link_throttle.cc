#include "server/parts/leaf/link_throttle.h"

#include <algorithm>
#include <utility>

namespace pipit {
namespace {

constexpr size_t kSmallPublisherParts = 64;
// A link may be behind for hours, while clients come and go.
constexpr size_t kMostPublishers = 16'384;
// A used grace period is replenished in this multiple of its length.
constexpr int64_t kGraceRefill = 4;

}  // namespace

LinkThrottle::Verdict LinkThrottle::check(const Message& message, size_t pending) {
  if (message.is_from_consumer) return pending == 0 ? Verdict::pass : Verdict::pause_consumer;
  if (publishers_.size() == kMostPublishers) publishers_.clear();
  const auto [entry, is_new] = publishers_.try_emplace(message.publisher.cid);
  Publisher& publisher = entry->second;
  const bool is_shared = note_receivers(publisher, is_new, message);
  if (pending == 0 || pending + message.bytes <= publisher_limit()) return Verdict::pass;

  const size_t quarter = room_ - publisher_limit();
  const size_t left = quarter - std::min(unpaused_, quarter);
  if (is_shared) {
    if (left == 0) return Verdict::full;
    const bool is_growing = unpaused_ > quarter / 4;
    unpaused_ += message.bytes;
    return is_growing ? Verdict::stall : Verdict::pass;
  }
  if (publisher.period != period_) publisher.added = 0;
  publisher.period = period_;
  publisher.added += message.bytes;
  if (publisher.added > left / kSmallPublisherParts) return Verdict::pause_publisher;
  unpaused_ += message.bytes;
  return Verdict::pass;
}

// Only a client is one publisher. A link or JetStream stands for many, so each of its messages counts by itself.
bool LinkThrottle::note_receivers(Publisher& publisher, bool is_new, const Message& message) const {
  if (!message.is_at_hub) return false;
  if (!message.publisher.is_client) return message.reaches_others;
  const bool has_gap =
      !is_new && ((message.publisher.number - publisher.number) & Origin::kNumberMask) > 1;
  publisher.number = message.publisher.number;
  // Half of the last quarter, so that one stray message in an upload does not close the link.
  if (has_gap || message.reaches_others) {
    publisher.shared_for = room_ / 8;
    return true;
  }
  publisher.shared_for -= std::min(publisher.shared_for, message.bytes);
  return publisher.shared_for > 0;
}

void LinkThrottle::on_sent(size_t bytes, size_t pending) {
  unpaused_ -= std::min(unpaused_, bytes);
  if (pending > publisher_limit()) return;
  unpaused_ = 0;
  ++period_;
  if (pending <= consumer_limit() && !publishers_.empty())
    decltype(publishers_)().swap(publishers_);
}

int64_t LinkThrottle::begin_grace(int64_t now_ns) {
  const int64_t passed_ns = now_ns - std::exchange(grace_at_ns_, now_ns);
  grace_ns_ = std::min(grace_ns_ + passed_ns / kGraceRefill, kLongestGraceNs);
  return grace_ns_;
}

void LinkThrottle::end_grace(int64_t now_ns, const PeerTime& time) {
  const int64_t began_ns = std::exchange(grace_at_ns_, now_ns);
  grace_ns_ -= std::clamp<int64_t>(now_ns - began_ns - time.paused_ns(began_ns), 0, grace_ns_);
}

}  // namespace pipit
