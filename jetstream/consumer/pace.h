// Pace: delays a consumer's messages for a rate limit, or to replay them at their original speed.
// No I/O; one thread.
#pragma once
#include <algorithm>
#include <cstdint>

#include "jetstream/config/consumer_config.h"
#include "protocol/instant.h"

namespace pipit::js {

class Pace {
 public:
  // Messages after `last_seq` are not replayed at their original speed. `burst`: the bytes that may
  // be sent at once.
  Pace(uint64_t last_seq, uint64_t burst) : last_seq_(last_seq), burst_(burst) {}

  static bool is_wanted(const ConsumerRules& config) {
    return config.rate_limit_bps > 0 || config.replay_policy == ReplayPolicy::original;
  }

  // Returns the earliest time to send the message `seq`, which was stored at `stored_ns`.
  Instant may_go_at(const ConsumerRules& config, uint64_t seq, int64_t stored_ns) const {
    Instant at;
    if (config.rate_limit_bps > 0) at = paid_at_ - span_of(config, burst_);
    const bool replays = config.replay_policy == ReplayPolicy::original && seq <= last_seq_;
    // Shorter gaps are not worth a wait.
    constexpr int64_t kLeastNs = 1'000'000;
    if (replays && stored_before_ns_ != 0 && stored_ns - stored_before_ns_ > kLeastNs)
      at = std::max(at, sent_at_ + (stored_ns - stored_before_ns_));
    return at;
  }
  void sent(const ConsumerRules& config, uint64_t bytes, int64_t stored_ns, Instant now) {
    if (config.rate_limit_bps > 0) paid_at_ = std::max(paid_at_, now) + span_of(config, bytes);
    stored_before_ns_ = stored_ns;
    sent_at_ = now;
  }

 private:
  // The nanoseconds that `bytes` take at the rate limit.
  static int64_t span_of(const ConsumerRules& config, uint64_t bytes) {
    constexpr double kMostNs = 9e18;
    const double ns = static_cast<double>(bytes) * 8e9 / static_cast<double>(config.rate_limit_bps);
    return static_cast<int64_t>(std::min(ns, kMostNs / 4));
  }

  uint64_t last_seq_, burst_;
  Instant paid_at_;  // when the sent bytes would be finished at the rate limit
  Instant sent_at_;
  int64_t stored_before_ns_ = 0;
};

}  // namespace pipit::js
