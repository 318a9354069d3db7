// ClockWatch: notices when the system's clock is set, and so keeps the offset by which the broker turns the reactors' times
// into dates. Any thread.
#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>

namespace pipit {

class ClockWatch {
 public:
  // A reactor that has timers looks at least this often.
  static constexpr int64_t kLookEveryNs = 1'000'000'000;

  // look() calls `on_step` with the size of a step, before any thread sees the new offset. It must not call look().
  explicit ClockWatch(std::function<void(int64_t step_ns)> on_step);

  // The date minus the monotonic clock, in nanoseconds. It reads both clocks, and changes only by steps.
  int64_t look();
  // The sum of the steps that look() has found since the last call; 0: none.
  int64_t take_steps_ns() { return untaken_ns_.exchange(0, std::memory_order_relaxed); }

 private:
  const std::function<void(int64_t)> on_step_;
  std::mutex mutex_;  // guards changes of the offset
  std::atomic<int64_t> offset_ns_;
  std::atomic<int64_t> untaken_ns_{0};
};

}  // namespace pipit
