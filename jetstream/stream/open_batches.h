// OpenBatches: how many batches of one kind all streams of a server have open, which is bounded.
// Counted by whoever opens and closes them, on any thread.
#pragma once
#include <atomic>
#include <cstdint>
#include <mutex>

namespace pipit::js {

class OpenBatches {
 public:
  explicit OpenBatches(uint64_t max) : max_(max) {}

  // One more. False: there are as many as may be.
  bool add() {
    if (count_.fetch_add(1, std::memory_order_relaxed) < max_) return true;
    remove();
    return false;
  }
  void remove() { count_.fetch_sub(1, std::memory_order_relaxed); }
  uint64_t count() const { return count_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> count_{0};
  const uint64_t max_;
};

// Of a server; the bounds are nats-server's.
struct ServerBatches {
  OpenBatches atomic{1000}, fast{50'000};
  // Held from the check of the limits until a group of messages is appended, so that groups on different reactors do not
  // each take the same room.
  std::mutex storing;
};

}  // namespace pipit::js
