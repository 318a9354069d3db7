// ByteCount: the bytes that one stream holds. They may count in totals of several streams as well: of
// all in the store, and of those of one owner. Totals outlive this. Guarded by whoever guards the
// stream; totals are read by any thread.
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
  // From now on, once. Null: it has no owner who counts.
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
