// MemoryShare: the part of memory_limit that all memory streams may take together, with their overhead, and how much of
// it they use. Any thread, after the fields that are not atomic have been set.
#pragma once
#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "jetstream/store/memory_pool.h"
#include "jetstream/store/memory_use.h"
#include "pipit/result.h"

namespace pipit::js::store {

struct MemoryShare {
  enum class Level : uint8_t {
    free,     // all messages are stored
    reserve,  // only streams that remove old messages for new ones may grow
    paused,  // the server is at its limit: a message is stored only in place of one that its stream's limits remove
    full,    // streams that remove old messages store a message only in place of as many bytes
    exceeded,  // only deletions are stored
  };

  Level level() const {
    const int64_t most = bytes.load(std::memory_order_relaxed);
    if (most == 0) return Level::free;
    // Free blocks between messages serve new messages, so they count only when they are many.
    const int64_t taken = std::max(used.load(std::memory_order_relaxed),
                                   use->memory_streams.load(std::memory_order_relaxed) / 5 * 4);
    if (taken >= most + most / 4) return Level::exceeded;
    if (taken >= most) return Level::full;
    if (use->pressure.load(std::memory_order_relaxed) == MemoryPressure::at_limit)
      return Level::paused;
    return taken >= most - most / 8 ? Level::reserve : Level::free;
  }

  std::atomic<int64_t> bytes{0};  // 0: no limit
  std::atomic<int64_t> used{0};   // MemoryPool::used() of all streams
  std::shared_ptr<MemoryUse> use = std::make_shared<MemoryUse>();
  PageSource pages;
  // Called once for a stream, with its lock held, when it first removes messages that its own limits would keep.
  std::function<void(std::string_view stream)> on_early_removal;
};

// The error of a store for a message that the share has no room for.
inline Error no_room_in_memory() {
  return {Errc::exhausted, ENOMEM, "store", "memory_limit leaves no room for memory streams"};
}
inline bool is_no_room_in_memory(const Error& error) {
  return error.code == Errc::exhausted && error.sys_errno == ENOMEM;
}

}  // namespace pipit::js::store
