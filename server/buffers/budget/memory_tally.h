// MemoryTally: one object's contribution to a shared counter, such as a gauge of MemoryUse. It
// updates the counter in steps, so most changes need no atomic operation. The destructor subtracts
// the contribution. Not thread-safe.
#pragma once
#include <atomic>
#include <cstdint>

namespace pipit {

class MemoryTally {
 public:
  // `total` outlives this.
  explicit MemoryTally(std::atomic<int64_t>& total) : total_(total) {}
  ~MemoryTally() { set(0, 0); }
  MemoryTally(const MemoryTally&) = delete;
  MemoryTally& operator=(const MemoryTally&) = delete;

  // Sets this contribution. The counter is then off by at most `step`, and exact if `amount` is 0.
  void set(uint64_t amount, uint64_t step) {
    const uint64_t change = amount > reported_ ? amount - reported_ : reported_ - amount;
    if (change <= (amount == 0 ? 0 : step)) return;
    total_.fetch_add(static_cast<int64_t>(amount - reported_), std::memory_order_relaxed);
    reported_ = amount;
  }

 private:
  std::atomic<int64_t>& total_;
  uint64_t reported_ = 0;
};

}  // namespace pipit
