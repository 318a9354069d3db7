// Pace: when a consumer may send its next message, if not at once: with a rate limit, or when it
// replays a stream as slowly as it was published. No I/O; one thread.
#pragma once
#include <algorithm>
#include <cstdint>

#include "jetstream/config/consumer_config.h"
#include "protocol/instant.h"

namespace pipit::js {

class Pace {
 public:
  // What is stored later than `last_seq` is not replayed. `burst`: bytes that may go at once.
  Pace(uint64_t last_seq, uint64_t burst) : last_seq_(last_seq), burst_(burst) {}

  static bool is_wanted(const ConsumerRules& config) {
    return config.rate_limit_bps > 0 || config.replay_policy == ReplayPolicy::original;
  }

  // When a message may go that was stored as `seq` at `stored_ns`.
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
  // How long so many bytes take.
  static int64_t span_of(const ConsumerRules& config, uint64_t bytes) {
    constexpr double kMostNs = 9e18;
    const double ns = static_cast<double>(bytes) * 8e9 / static_cast<double>(config.rate_limit_bps);
    return static_cast<int64_t>(std::min(ns, kMostNs / 4));
  }

  uint64_t last_seq_, burst_;
  Instant paid_at_;  // what was sent is paid for by then
  Instant sent_at_;
  int64_t stored_before_ns_ = 0;
};

}  // namespace pipit::js
