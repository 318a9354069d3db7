// Pipit has two kinds of time. Waits run on the monotonic clock, and their times are Instants. Dates are Unix time in
// nanoseconds, and jump when the system's clock is set. Dates and spans are plain numbers, so the compiler refuses to
// compare or assign a date and an Instant. js::ClockOffset and Broker::wall_ns() convert. Nothing here reads a clock.
#pragma once
#include <compare>
#include <cstdint>

namespace pipit {

// A time of the monotonic clock. It means nothing to another process, so it is never stored or sent. The default is "none".
class Instant {
 public:
  constexpr Instant() = default;
  constexpr explicit Instant(int64_t monotonic_ns) : ns_(monotonic_ns) {}
  // A deadline that has always passed.
  static constexpr Instant past() { return Instant(1); }

  constexpr int64_t ns() const { return ns_; }
  constexpr explicit operator bool() const { return ns_ != 0; }
  constexpr auto operator<=>(const Instant&) const = default;
  constexpr Instant operator+(int64_t span_ns) const { return Instant(ns_ + span_ns); }
  constexpr Instant operator-(int64_t span_ns) const { return Instant(ns_ - span_ns); }
  constexpr int64_t operator-(Instant other) const { return ns_ - other.ns_; }

 private:
  int64_t ns_ = 0;
};

// The earlier of two deadlines, either of which may be none.
constexpr Instant earlier(Instant a, Instant b) { return !a || (b && b < a) ? b : a; }

// Two clocks that drift apart by this much at once count as a step.
constexpr int64_t kClockStepNs = 50'000'000;

// Reads both clocks at nearly the same moment, so that a thread that is preempted in between sees no step.
struct ClockReading {
  int64_t monotonic_ns = 0, date_ns = 0;

  template <class Monotonic, class Date>
  static ClockReading of(const Monotonic& monotonic, const Date& date) {
    constexpr int64_t kGapMostNs = 200'000;
    constexpr int kTries = 8;
    for (int tries = 1;; ++tries) {
      const ClockReading both{monotonic(), date()};
      if (monotonic() - both.monotonic_ns < kGapMostNs || tries == kTries) return both;
    }
  }
};

}  // namespace pipit
