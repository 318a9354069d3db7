// LogThrottle limits one kind of log line to a number in each 10 seconds. One thread.
#pragma once
#include <cstdint>

namespace pipit {

class LogThrottle {
 public:
  explicit LogThrottle(uint32_t lines_per_period) : limit_(lines_per_period) {}

  // Returns true, and counts the line, if it may be logged.
  bool admit(int64_t now_ns) {
    if (now_ns >= period_end_ns_) {
      period_end_ns_ = now_ns + kPeriodNs;
      lines_ = 0;
    }
    if (lines_ == limit_) return false;
    ++lines_;
    return true;
  }

 private:
  static constexpr int64_t kPeriodNs = 10'000'000'000;

  const uint32_t limit_;
  uint32_t lines_ = 0;
  int64_t period_end_ns_ = INT64_MIN;
};

}  // namespace pipit
