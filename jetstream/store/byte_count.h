// ByteCount: the size of one stream. It can also update two totals, the store's and an owner's,
// which must outlive it. The stream's lock guards it; any thread may read the totals.
#pragma once
#include <atomic>
#include <cstdint>

namespace pipit::js::store {

class ByteCount {
 public:
  ByteCount() = default;
  ByteCount(const ByteCount&) = delete;
  ~ByteCount() { add_to_totals(uint64_t{0} - bytes_); }

  operator uint64_t() const { return bytes_; }
  ByteCount& operator+=(uint64_t more) {
    bytes_ += more;
    add_to_totals(more);
    return *this;
  }
  ByteCount& operator-=(uint64_t less) { return *this += uint64_t{0} - less; }
  // Adds the count to these totals from now on. Call it once. `of_owner` may be null.
  void count_in(std::atomic<uint64_t>& total, std::atomic<uint64_t>* of_owner) {
    if (total_ != nullptr) return;
    total_ = &total;
    of_owner_ = of_owner;
    add_to_totals(bytes_);
  }
  const std::atomic<uint64_t>* owner() const { return of_owner_; }

 private:
  void add_to_totals(uint64_t more) {
    if (total_ != nullptr) total_->fetch_add(more, std::memory_order_relaxed);
    if (of_owner_ != nullptr) of_owner_->fetch_add(more, std::memory_order_relaxed);
  }

  uint64_t bytes_ = 0;
  std::atomic<uint64_t>*total_ = nullptr, *of_owner_ = nullptr;
};

}  // namespace pipit::js::store
