// CallbackSlice: a few milliseconds in which a reactor runs callbacks before it serves its sockets again. It also detects
// callbacks that block. On the reactor's thread.
//
// Even the coarse clock costs a sixth of a quick delivery. So the first callbacks of a slice are timed one by one. If the slice
// outlasts them, they are quick, and the rest is timed in small groups.
#pragma once
#include <cstdint>
#include <utility>

#include "server/broker/reactor.h"
#include "transport/platform/coarse_clock.h"

namespace pipit {

class CallbackSlice {
 public:
  static constexpr int64_t kLengthNs = 2'000'000, kBlockingNs = 100'000'000;

  // The callbacks between two readings of the clock.
  struct Timed {
    uint32_t callbacks;
    int64_t taken_ns;
  };

  explicit CallbackSlice(const Reactor& reactor) : reactor_(reactor) {}

  // The next start() begins a new slice.
  void reset() { is_started_ = is_over_ = false; }
  // Call this before callbacks run.
  void start() {
    if (std::exchange(is_started_, true)) return;
    began_ns_ = read_ns_ = net::coarse_clock_ns();
    callbacks_ = timed_ = 0;
  }
  bool is_over() const { return is_over_; }
  // Call this after each callback. Returns true if measure() is due.
  bool count() { return ++callbacks_ <= kTimedSingly || callbacks_ - timed_ >= kGroup; }
  Timed measure() {
    const int64_t now_ns = net::coarse_clock_ns();
    const Timed timed{callbacks_ - timed_, now_ns - read_ns_};
    timed_ = callbacks_;
    read_ns_ = now_ns;
    // The coarse clock may tick just after the turn has begun, so the precise one has to agree.
    if (timed.taken_ns > 0 && now_ns - began_ns_ >= kLengthNs)
      is_over_ = reactor_.after(0) - reactor_.now_ns() >= kLengthNs;
    return timed;
  }

 private:
  static constexpr uint32_t kTimedSingly = 16, kGroup = 8;

  const Reactor& reactor_;
  int64_t began_ns_ = 0, read_ns_ = 0;
  uint32_t callbacks_ = 0, timed_ = 0;
  bool is_started_ = false, is_over_ = false;
};

}  // namespace pipit
