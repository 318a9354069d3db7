// Pulse shows other threads whether a reactor makes progress, and how busy it is. The reactor writes it, and any thread reads it.
#pragma once
#include <atomic>
#include <cstdint>
#include <thread>

namespace pipit {

class Pulse {
 public:
  static constexpr int64_t kAsleep = 0;

  // The calling thread runs the reactor from now on.
  void settle() { thread_.store(std::this_thread::get_id(), std::memory_order_relaxed); }
  // `mark` differs for each turn, or is kAsleep.
  void beat(int64_t mark) { mark_.store(mark, std::memory_order_relaxed); }
  void add_work(int64_t took_ns) {
    worked_ns_.store(worked_ns() + took_ns, std::memory_order_relaxed);
  }

  // The sum of its turns, by the clock.
  int64_t worked_ns() const { return worked_ns_.load(std::memory_order_relaxed); }
  int64_t mark() const { return mark_.load(std::memory_order_relaxed); }
  std::thread::id thread() const { return thread_.load(std::memory_order_relaxed); }

 private:
  std::atomic<int64_t> mark_{kAsleep}, worked_ns_{0};
  std::atomic<std::thread::id> thread_{};
};

}  // namespace pipit
