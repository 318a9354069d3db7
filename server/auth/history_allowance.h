// HistoryAllowance limits how much history a rate-limited user can read repeatedly.
//
// It remembers which sequences of which subjects the user was sent in the present period. Other messages are free, so a
// first read, scrolling back and catching up are never slowed. Repeated ones use up an allowance, which fills again evenly
// within a period. Beyond it they flow at that pace. It knows no threads and no clock.
#pragma once
#include <cstddef>
#include <cstdint>
#include <vector>

#include "pipit/options.h"

namespace pipit {

struct RateLimits;

// The messages of a subject from the sequence `first` to `last`.
struct HistoryRange {
  uint64_t subject = 0;  // a hash of stream and subject
  uint64_t first = 0, last = 0;
};

class HistoryAllowance {
 public:
  // The allowance is the user's rate for this period, but at least enough for several reloads of a dashboard.
  static constexpr int64_t kPeriodNs = 30 * kNsPerSecond;
  // Beyond this number, ranges of known subjects are merged, and all messages of other subjects
  // count as repeated.
  static constexpr size_t kMaxRanges = 256;

  // The nanoseconds until `range` may be sent; 0: now.
  int64_t wait_ns(const HistoryRange& range, int64_t now_ns) const;
  // `range` was sent, and had this many messages and bytes.
  void count(const RateLimits& limits, const HistoryRange& range, size_t messages, size_t bytes,
             int64_t now_ns);

  // False if the state has expired, so the object can be discarded.
  bool is_in_use(int64_t now_ns) const { return now_ns < ends_ns_ || now_ns < full_at_ns_; }
  size_t heap_bytes() const { return sent_.capacity() * sizeof(HistoryRange); }

 private:
  bool is_repeated(const HistoryRange& range) const;

  std::vector<HistoryRange> sent_;
  int64_t full_at_ns_ = 0;  // when the whole allowance is available again
  int64_t ends_ns_ = 0;     // of the period
};

}  // namespace pipit
