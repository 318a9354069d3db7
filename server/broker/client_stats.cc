#include "server/broker/client_stats.h"

#include <algorithm>

namespace pipit {

ClientStats::Lag& ClientStats::lag() {
  if (lag_ == nullptr) lag_ = std::make_unique<Lag>();
  return *lag_;
}

void ClientStats::count_dropped(uint64_t messages, int64_t now_ns) {
  lag().dropped += messages;
  lag_->dropped_ns = now_ns;
}

bool ClientStats::has_dropped_lately(int64_t now_ns, int64_t minute_ns) const {
  return dropped() > 0 && now_ns - lag_->dropped_ns < minute_ns;
}

void ClientStats::note_pending(uint64_t bytes, int64_t now_ns, int64_t minute_ns) {
  if (bytes > 0) lag().peak.note(bytes, now_ns / minute_ns);
}

uint64_t ClientStats::pending_peak(uint64_t pending, int64_t now_ns, int64_t minute_ns) const {
  return lag_ == nullptr ? pending : std::max(pending, lag_->peak.value(now_ns / minute_ns));
}

void ClientStats::copy_to(ConnectionSnapshot& snapshot) const {
  snapshot.traffic = traffic_;
  snapshot.rtt_ns = rtt_ns;
  snapshot.stalls = lag_ == nullptr ? 0 : lag_->stalls;
  snapshot.dropped_msgs = dropped();
}

}  // namespace pipit
