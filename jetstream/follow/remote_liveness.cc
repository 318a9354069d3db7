#include "jetstream/follow/remote_liveness.h"

#include <algorithm>
#include <atomic>

namespace pipit::js {
namespace {

constexpr int64_t kLivenessSecondNs = 1'000'000'000;
constexpr int kMaxSilenceDoublings = 6;

}  // namespace

struct RemoteLiveness::Watch final : LinkWatch {
  explicit Watch(std::string subject) : deliver_subject(std::move(subject)) {}
  void on_added() override { ++links; }
  void on_closed() override { ++closed_links; }
  bool on_oversized(std::string_view subject, uint32_t bytes) override {
    if (subject != deliver_subject) return false;
    if (oversized_bytes == 0) oversized_bytes = bytes;
    return true;
  }
  void on_max_payload(int64_t bytes) override {
    if (bytes < 0 || oversized_bytes <= bytes) oversized_bytes = 0;
  }

  const std::string deliver_subject;
  std::atomic<uint32_t> links = 0, closed_links = 0, oversized_bytes = 0;
};

uint32_t RemoteLiveness::oversized_bytes() const {
  return watch_ ? watch_->oversized_bytes.load() : 0;
}

bool RemoteLiveness::was_link_closed() const {
  return watch_ && watch_->closed_links > 0 && watch_->closed_links == watch_->links;
}

bool RemoteLiveness::is_over(LinkDeadline& deadline, int64_t since_ns, int64_t span_ns,
                             int64_t now_ns) {
  return deadline.is_over(PeerTime::without_pauses(), {since_ns, span_ns / 2}, span_ns / 2, now_ns,
                          [this] { return wire_.send_probe(api_subject_); });
}

int64_t RemoteLiveness::reply_timeout_ns() const {
  return (5 * kLivenessSecondNs) << std::max(doublings_, 1);
}

bool RemoteLiveness::is_reply_late(int64_t asked_ns, int64_t now_ns) {
  return is_over(deadline_, asked_ns, reply_timeout_ns(), now_ns);
}

void RemoteLiveness::count_failure(Blocked kind, int limit) {
  if (std::exchange(failing_, kind) != kind) failures_ = 0;
  failures_ = std::min(failures_ + 1, limit);
  if (failures_ == limit) blocked_ = kind;
}

void RemoteLiveness::on_no_responders(bool is_outage) {
  constexpr int kAttempts = 10;  // links and imports may still be starting
  if (is_outage)
    blocked_ = failing_ = Blocked::nothing;
  else
    count_failure(Blocked::requests, kAttempts);
}

// A reconnect can lose one request. After a silence, replies may wait for minutes on a slow link further away.
void RemoteLiveness::on_no_reply() {
  constexpr int kAttempts = 2, kAttemptsAfterSilence = 32;
  count_failure(Blocked::replies, doublings_ == 0 ? kAttempts : kAttemptsAfterSilence);
}

void RemoteLiveness::on_reply() {
  if (failing_ != Blocked::deliveries) failing_ = Blocked::nothing;
  if (blocked_ != Blocked::deliveries) blocked_ = Blocked::nothing;
}

void RemoteLiveness::on_arrival(const std::string& stalled_on, int64_t now_ns) {
  if (stalled_on.empty() || stalled_on != stalled_on_) {
    blocked_ = failing_ = Blocked::nothing;
    stalled_on_ = stalled_on;
    stalled_ns_ = now_ns;
    return;
  }
  // Only the newest heartbeat counts, because a slow disk lets old ones queue up here.
  if (wire_.has_arrivals() || !is_over(flow_deadline_, stalled_ns_, reply_timeout_ns(), now_ns))
    return;
  // A reply that has a subscriber may be waiting on a slow link further away, which no probe covers.
  constexpr int64_t kLongestReplyNs = (5 * kLivenessSecondNs) << kMaxSilenceDoublings;
  if (now_ns - stalled_ns_ > kLongestReplyNs || !wire_.is_heard(stalled_on_))
    blocked_ = Blocked::flow_replies;
}

void RemoteLiveness::on_opened(const std::string& deliver_subject, int64_t heartbeat_ns,
                               int64_t asked_ns, int64_t now_ns) {
  heartbeat_ns_ = std::clamp(heartbeat_ns, kLivenessSecondNs, 60 * kLivenessSecondNs);
  latency_ns_ = now_ns - asked_ns;
  heard_ns_ = now_ns;
  check_at_ns_ = now_ns + kLivenessSecondNs;
  deliveries_at_open_ = deliveries_ = wire_.deliveries();
  stalled_on_.clear();
  was_down_ = false;
  auto watch = std::make_shared<Watch>(deliver_subject);
  wire_.watch_links(api_subject_, watch);
  watch_ = std::move(watch);
}

RemoteLiveness::Loss RemoteLiveness::check(int64_t now_ns) {
  if (now_ns < check_at_ns_) return Loss::none;
  check_at_ns_ = now_ns + kLivenessSecondNs / 2;
  const bool is_down = !wire_.is_heard(api_subject_);
  was_down_ = was_down_ || is_down || was_link_closed();
  if (const uint64_t count = wire_.deliveries(); std::exchange(deliveries_, count) != count)
    heard_ns_ = now_ns;
  if (was_down_ && !is_down) return Loss::link_replaced;
  if (oversized_bytes() != 0 && !wire_.has_arrivals()) return Loss::oversized;
  if (!is_over(deadline_, heard_ns_, 2 * heartbeat_ns_ + ((3 * kLivenessSecondNs) << doublings_),
               now_ns))
    return Loss::none;
  // Deliveries that were merely slow would have delayed the reply that opened the next consumer.
  if (!is_down && deliveries_ == deliveries_at_open_ && latency_ns_ < 2 * kLivenessSecondNs)
    count_failure(Blocked::deliveries, 2);
  else
    failing_ = Blocked::nothing;
  doublings_ = is_down ? 0 : std::min(doublings_ + 1, kMaxSilenceDoublings);
  return is_down ? Loss::link_down : Loss::silent;
}

int64_t RemoteLiveness::inactive_threshold_ns() const {
  return (10 + 4 * (latency_ns_ / kLivenessSecondNs)) * kLivenessSecondNs;
}

}  // namespace pipit::js
