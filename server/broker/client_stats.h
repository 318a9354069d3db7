// ClientStats: what monitoring shows of one endpoint's traffic, times and backlog. Times are by the reactor's clock.
// Used on the thread of its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>

#include "server/broker/stats.h"

namespace pipit {

class ClientStats {
 public:
  // `account`: the sum of all endpoints of its account on this reactor. It outlives this object.
  ClientStats(Traffic& account, int64_t now_ns)
      : start_ns(now_ns), last_activity_ns(now_ns), account_(&account) {}

  // Earlier messages stay in the sum of the earlier account.
  void set_account(Traffic& account) { account_ = &account; }
  void count_in(size_t bytes) {
    Traffic& sum = *account_;
    ++traffic_.in_msgs;
    traffic_.in_bytes += bytes;
    ++sum.in_msgs;
    sum.in_bytes += bytes;
  }
  void count_out(size_t bytes) {
    Traffic& sum = *account_;
    ++traffic_.out_msgs;
    traffic_.out_bytes += bytes;
    ++sum.out_msgs;
    sum.out_bytes += bytes;
  }
  const Traffic& traffic() const { return traffic_; }

  // ---- An endpoint that falls behind. `minute_ns` is Broker::health_minute_ns.
  // A publisher was paused because of this endpoint.
  void count_stall() { ++lag().stalls; }
  void count_dropped(uint64_t messages, int64_t now_ns);
  uint64_t dropped() const { return lag_ == nullptr ? 0 : lag_->dropped; }
  // True if messages were dropped in the last minute.
  bool has_dropped_lately(int64_t now_ns, int64_t minute_ns) const;
  // Call it when a full socket has room again: the pending bytes are then at their peak.
  void note_pending(uint64_t bytes, int64_t now_ns, int64_t minute_ns);
  // The larger of `pending` and the recent peak: see RecentPeak.
  uint64_t pending_peak(uint64_t pending, int64_t now_ns, int64_t minute_ns) const;

  // Copies the counters and the round-trip time.
  void copy_to(ConnectionSnapshot& snapshot) const;

  int64_t start_ns, stop_ns = 0;
  int64_t last_activity_ns;  // of messages and subscriptions, but not PING or PONG
  int64_t rtt_ns = 0;

 private:
  struct Lag {
    uint64_t stalls = 0, dropped = 0;
    int64_t dropped_ns = 0;  // of the latest count_dropped()
    RecentPeak peak;
  };
  Lag& lag();

  std::unique_ptr<Lag> lag_;  // null: it has never fallen behind
  Traffic* account_;
  Traffic traffic_;
};

}  // namespace pipit
