// MemoryOwner: a stream, consumer, link, user or other entity whose growth is rejected when memory
// is short. MemoryCharge: counts the bytes of one object, both in the server's budget and in its
// owner's total.
//
// The rule: an owner may grow while it holds less than three times what is free, both counted after the growth. An account
// may grow while it holds less than seven times what is free; that binds only its new owners, and those that hold more than
// a 64th of the limit. Its smaller owners stop at fifteen times what is free. (Dynamic thresholds, as in the shared buffers of
// network switches.)
//
//   if (!owner->may_grow(size)) return error(owner->refuse(size));
//   charge.add(size);
//
// Charging never fails. Stored data therefore loads under any limit, and an operation that will
// free memory may allocate some first.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "server/buffers/budget/memory_use.h"

namespace pipit {

// Thread-safe. The checks only load a few counters, so they are cheap enough to run for each
// message. Concurrent callers may each be granted the same free memory.
class MemoryOwner {
 public:
  // `name` appears in messages, as in `stream "ORDERS"`; quote any user-supplied text in it.
  // `account` is empty for an owner outside any account. The constructor takes the lock of `use`.
  MemoryOwner(std::shared_ptr<MemoryUse> use, std::string_view account, std::string name);
  ~MemoryOwner();
  MemoryOwner(const MemoryOwner&) = delete;

  bool may_grow(uint64_t bytes) const { return use_->limit == 0 || bytes <= room(); }
  // Like may_grow(), for a new owner. Do not use it for an owner that is loaded from disk.
  bool may_start(uint64_t bytes) const;
  // The largest growth that may_grow() currently allows; UINT64_MAX without a limit.
  uint64_t room() const;
  // Call this when a failed check makes the caller reject `bytes`, but not when the caller only
  // waits. It reports to the log and to health. It returns the error text for the client, which
  // begins with "memory_limit" and names the owner, its bytes and the free bytes.
  std::string refuse(uint64_t bytes) const;

  // The sum of its charges, including their rounding.
  uint64_t bytes() const;
  const std::string& name() const { return name_; }
  const std::string& account() const { return account_->first; }
  MemoryUse& use() const { return *use_; }

 private:
  friend class MemoryCharge;
  void add(int64_t bytes);
  uint64_t account_bytes() const;
  uint64_t account_room(uint64_t free) const;

  const std::shared_ptr<MemoryUse> use_;
  const std::string name_;
  MemoryUse::Accounts::value_type* account_;
  std::atomic<int64_t> bytes_{0};
  std::atomic<bool> is_large_{false};  // listed in MemoryUse::large_owners_
};

// The budget records the bytes rounded up by at most two steps, and is updated only when they
// change by a step. Most messages therefore need no atomic operation. Many small objects should
// share one MemoryCharge or use a small step; a step of 0 is exact.
//
// One thread at a time. The destructor takes the bytes out of the budget.
class MemoryCharge {
 public:
  static constexpr uint32_t kUsualStep = 16 * 1024;

  // Belongs to no budget, and reports nothing.
  MemoryCharge() = default;
  // Creates a charge without an owner. `use` must outlive it.
  MemoryCharge(MemoryUse& use, MemoryKind kind, uint32_t step = kUsualStep)
      : use_(&use), step_(step), kind_(kind) {}
  // An owner may have many charges, on any threads.
  MemoryCharge(std::shared_ptr<MemoryOwner> owner, MemoryKind kind, uint32_t step = kUsualStep);
  MemoryCharge(MemoryCharge&& other) noexcept;
  MemoryCharge& operator=(MemoryCharge&& other) noexcept;
  ~MemoryCharge() { report(0); }

  void add(size_t bytes) { change_to(bytes_ + static_cast<int64_t>(bytes)); }
  void remove(size_t bytes) { change_to(bytes_ - static_cast<int64_t>(bytes)); }
  void set(size_t bytes) { change_to(static_cast<int64_t>(bytes)); }
  uint64_t bytes() const { return static_cast<uint64_t>(bytes_); }

  // Returns null if the charge has no owner.
  const std::shared_ptr<MemoryOwner>& owner() const { return owner_; }
  // Moves the bytes to another owner without checking its limit. `owner` must not be null.
  void set_owner(std::shared_ptr<MemoryOwner> owner);

 private:
  void change_to(int64_t bytes) {
    bytes_ = bytes;
    if (static_cast<uint64_t>(reported_ - bytes) > 2 * uint64_t{step_}) report(bytes + step_);
  }
  void report(int64_t bytes);

  MemoryUse* use_ = nullptr;
  std::shared_ptr<MemoryOwner> owner_;
  int64_t bytes_ = 0, reported_ = 0;
  uint32_t step_ = 0;
  MemoryKind kind_ = MemoryKind::attributed;
};

}  // namespace pipit
