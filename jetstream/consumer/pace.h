// Pace: when a consumer may send its next message, if not at once: with a rate limit, or when it
// replays a stream as slowly as it was published. No I/O; one thread.
#pragma once
#include <algorithm>
#include <cstdint>

#include "jetstream/config/consumer_config.h"

namespace pipit::js {

class Pace {
 public:
  // What is stored later than `last_seq` is not replayed. `burst`: bytes that may go at once.
  Pace(uint64_t last_seq, uint64_t burst) : last_seq_(last_seq), burst_(burst) {}

  static bool is_wanted(const ConsumerRules& config) {
    return config.rate_limit_bps > 0 || config.replay_policy == ReplayPolicy::original;
  }

  // When a message may go that was stored as `seq` at `stored_ns`.
  int64_t may_go_ns(const ConsumerRules& config, uint64_t seq, int64_t stored_ns) const {
    int64_t at_ns = 0;
    if (config.rate_limit_bps > 0) at_ns = paid_ns_ - span_of(config, burst_);
    const bool replays = config.replay_policy == ReplayPolicy::original && seq <= last_seq_;
    // Shorter gaps are not worth a wait.
    constexpr int64_t kLeastNs = 1'000'000;
    if (replays && stored_before_ns_ != 0 && stored_ns - stored_before_ns_ > kLeastNs)
      at_ns = std::max(at_ns, sent_ns_ + stored_ns - stored_before_ns_);
    return at_ns;
  }
  void sent(const ConsumerRules& config, uint64_t bytes, int64_t stored_ns, int64_t now_ns) {
    if (config.rate_limit_bps > 0) paid_ns_ = std::max(paid_ns_, now_ns) + span_of(config, bytes);
    stored_before_ns_ = stored_ns;
    sent_ns_ = now_ns;
  }

 private:
  // How long so many bytes take.
  static int64_t span_of(const ConsumerRules& config, uint64_t bytes) {
    constexpr double kMostNs = 9e18;
    const double ns = static_cast<double>(bytes) * 8e9 / static_cast<double>(config.rate_limit_bps);
    return static_cast<int64_t>(std::min(ns, kMostNs / 4));
  }

  uint64_t last_seq_, burst_;
  int64_t paid_ns_ = 0;  // what was sent is paid for by then
  int64_t stored_before_ns_ = 0, sent_ns_ = 0;
};

}  // namespace pipit::js
