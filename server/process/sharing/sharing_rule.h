// SharingRule decides when reactors leave the shared thread, and when they return. It has two thresholds:
//
//   - If the shared thread was awake for 90 % of a short window, the reactors that it turned meanwhile leave.
//   - After each long window, reactors return as long as their loads and that of the shared thread add up to less than 60 %.
//
// A load is wall-clock time without the waits for events. So a thread that waits for the disk or for a CPU counts as busy.
//
// One thread at a time. All times are monotonic nanoseconds; the class reads no clock. Tests override the virtual functions.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>

namespace pipit {

// A bit for each reactor, by its index.
using ReactorSet = uint64_t;

constexpr ReactorSet only_reactor(size_t index) { return ReactorSet{1} << index; }

class SharingRule {
 public:
  // The Pulse::worked_ns() of each reactor.
  using WorkTimes = std::array<int64_t, std::numeric_limits<ReactorSet>::digits>;

  static constexpr int64_t kShortWindowNs = 8'000'000;
  static constexpr int64_t kBusyPercent = 90, kLightPercent = 60;

  virtual ~SharingRule() = default;

  virtual int64_t long_window_ns() const { return 250'000'000; }
  // A turn that takes this long is stuck, and the other reactors leave without waiting for its end.
  virtual int64_t stall_ns() const { return 50'000'000; }

  // These two alternate. At first, the shared thread counts as asleep.
  void note_wake(int64_t now_ns);
  void note_sleep(int64_t now_ns);
  // The shared thread has ended a turn of `reactor`. Returns the reactors that leave.
  virtual ReactorSet note_turn(size_t reactor, int64_t now_ns);

  // Ends a long window, and begins the next one. Returns those of `alone` that return; they were also alone at the last call.
  virtual ReactorSet review(ReactorSet alone, const WorkTimes& worked_ns, int64_t now_ns);

 private:
  struct Window {
    int64_t began_ns = 0;
    int64_t awake_before_ns = 0;
  };

  // Of the shared thread, since its start.
  int64_t awake_ns(int64_t now_ns) const { return awake_ns_ + (is_awake_ ? now_ns - woke_ns_ : 0); }
  bool is_busy(int64_t now_ns) const;  // in the short window
  void end_short_window(int64_t now_ns);

  int64_t awake_ns_ = 0, woke_ns_ = 0;
  bool is_awake_ = false;
  Window short_, long_;
  ReactorSet turned_ = 0;  // in the short window
  ReactorSet alone_ = 0;   // since the long window began
  WorkTimes worked_before_ns_{};
};

}  // namespace pipit
