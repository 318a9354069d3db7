// TimerHeap: many deadlines, one uv_timer. Each reactor has one.
//
// Intrusive: a Timer is a member of what it belongs to, arming it allocates nothing in the steady
// state. Time is handed in, so that tests and the simulation own the clock. One thread.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "pipit/result.h"

namespace pipit::net {

class Timer {
 public:
  Timer() = default;
  Timer(const Timer&) = delete;
  // Requires: not armed.
  virtual ~Timer() { PIPIT_ASSERT(!armed()); }
  virtual void on_timer(int64_t now_ns) = 0;
  bool armed() const { return index_ != kNone; }
  int64_t deadline_ns() const { return deadline_ns_; }

 private:
  friend class TimerHeap;
  static constexpr uint32_t kNone = 0xffffffff;
  int64_t deadline_ns_ = 0;
  uint32_t index_ = kNone;
  uint32_t is_for_peer_ : 1 = 0;
  uint32_t span_ms_ : 31 = 0;  // of arm_for_peer(); 0 once the deadline was extended
};

class TimerHeap {
 public:
  static constexpr int64_t kNever = INT64_MAX;
  // Arms, or moves an armed one. Inside run(): due after that run's now at the earliest.
  void arm(Timer& timer, int64_t deadline_ns);
  void cancel(Timer& timer);  // no-op if not armed
  // Calls every timer due at `now_ns`; they may arm, cancel and destroy any timer, themselves
  // included. Not to be called from a timer.
  void run(int64_t now_ns);

  // Like arm(), for the end of a wait of `span_ns` for a peer. Only run_for_peers() fires such a timer.
  void arm_for_peer(Timer& timer, int64_t deadline_ns, int64_t span_ns);
  // Like run(), for those timers that are due at `heard_ns`. `extend` first returns the final deadline of each.
  using Extend = std::function<int64_t(int64_t deadline_ns, int64_t span_ns)>;
  void run_for_peers(int64_t heard_ns, int64_t now_ns, const Extend& extend);

  int64_t next_deadline_ns() const { return std::min(plain_.first_ns(), for_peers_.first_ns()); }
  size_t size() const { return plain_.size() + for_peers_.size(); }

 private:
  class Queue {
   public:
    void set(Timer& timer, int64_t deadline_ns);
    void remove(Timer& timer);
    // Null: no timer is due.
    Timer* first_due(int64_t now_ns) const {
      return !heap_.empty() && first_ns() <= now_ns ? heap_[0] : nullptr;
    }
    int64_t first_ns() const { return heap_.empty() ? kNever : heap_[0]->deadline_ns_; }
    size_t size() const { return heap_.size(); }

   private:
    void sift_up(uint32_t i);
    void sift_down(uint32_t i);
    void place(uint32_t i, Timer* t);
    std::vector<Timer*> heap_;
  };

  Queue plain_, for_peers_;
  int64_t earliest_ns_ = INT64_MIN;  // arm() goes no earlier
};

}  // namespace pipit::net
