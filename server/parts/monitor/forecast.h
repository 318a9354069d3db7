// Linear forecasts of when a stream removes unread messages, and a check whether it has done so.
// Times are nanoseconds; a result of -1 means never.
#pragma once
#include <algorithm>
#include <cstdint>

namespace pipit {

// How long `left` lasts if `change` of it is used up in `span_ns`.
inline int64_t lasts_ns(double left, double change, int64_t span_ns) {
  if (change <= 0 || span_ns <= 0) return -1;
  const double ns = left / change * static_cast<double>(span_ns);
  return ns > 1e18 ? -1 : static_cast<int64_t>(std::max(ns, 0.0));
}

// The time until a stream with `max_age_ns` removes a message that a consumer has not read. The oldest of these is
// `lag_ns` old; `span_ns` ago the oldest was `lag_before_ns` old.
inline int64_t expires_unread_in_ns(int64_t max_age_ns, int64_t lag_before_ns, int64_t lag_ns,
                                    int64_t span_ns, int64_t minute_ns) {
  // Once unread messages expire, the lag grows no more.
  const int64_t margin_ns = std::min(minute_ns, max_age_ns / 10);
  if (max_age_ns - std::min(lag_before_ns, lag_ns) < margin_ns)
    return std::max<int64_t>(max_age_ns - lag_ns, 0);
  return lasts_ns(static_cast<double>(max_age_ns - lag_ns),
                  static_cast<double>(lag_ns - lag_before_ns), span_ns);
}

// A snapshot of a consumer's undelivered messages.
struct Backlog {
  uint64_t waiting = 0;
  uint64_t through = 0;    // the stream's last sequence at the snapshot
  uint64_t delivered = 0;  // the consumer's delivery count at the snapshot
  int64_t oldest_ns = 0;   // timestamp of the oldest undelivered message
};

// True if a consumer has not delivered all the messages that it should have, after its stream has removed `backlog`.
// `delivered` and `next_seq` are the consumer's current values. `takes_each` is true if every
// message of the stream matches the consumer.
inline bool has_missed(const Backlog& backlog, uint64_t delivered, uint64_t next_seq,
                       bool takes_each) {
  uint64_t due = backlog.waiting;
  if (takes_each && next_seq > backlog.through) due += next_seq - 1 - backlog.through;
  return delivered >= backlog.delivered && delivered - backlog.delivered < due;
}

}  // namespace pipit
