// AccountRoom: an account's usage and limit for one kind of storage. Any thread; it is checked for
// each stored message.
#pragma once
#include <atomic>
#include <cstdint>

namespace pipit::js {

struct AccountRoom {
  std::atomic<uint64_t> held{0};   // bytes, counted by the store
  std::atomic<int64_t> limit{-1};  // in bytes; -1: no limit

  // `ignored` bytes of `held` do not count.
  bool takes(uint64_t more, uint64_t ignored = 0) const {
    const int64_t most = limit.load(std::memory_order_relaxed);
    return most < 0 ||
           held.load(std::memory_order_relaxed) + more <= static_cast<uint64_t>(most) + ignored;
  }
};

}  // namespace pipit::js
