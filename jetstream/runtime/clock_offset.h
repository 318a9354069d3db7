// ClockOffset: the date minus the monotonic clock, which converts between dates and Instants. The clock that owns it changes it
// after a step. Any thread.
#pragma once
#include <atomic>
#include <cstdint>

#include "protocol/checked.h"
#include "protocol/instant.h"

namespace pipit::js {

class ClockOffset {
 public:
  constexpr explicit ClockOffset(int64_t ns = 0) : ns_(ns) {}

  int64_t ns() const { return ns_.load(std::memory_order_relaxed); }
  void set(int64_t offset_ns) { ns_.store(offset_ns, std::memory_order_relaxed); }
  // The date 0 corresponds to no Instant. A result that does not fit becomes the first or last time.
  int64_t date_of(Instant at) const { return moved(at.ns(), ns()); }
  Instant instant_of(int64_t date_ns) const { return Instant(moved(date_ns, -ns())); }

 private:
  static int64_t moved(int64_t time_ns, int64_t by_ns) {
    if (time_ns == 0) return 0;
    const int64_t sum =
        proto::checked_sum(time_ns, by_ns).value_or(by_ns > 0 ? INT64_MAX : INT64_MIN);
    return sum == 0 ? 1 : sum;
  }

  std::atomic<int64_t> ns_;
};

}  // namespace pipit::js
