// MemoryUse: how much memory JetStream holds, and whether the server is short of memory.
//
// The server and JetStream share it. Any thread may use it. All sizes are bytes, as the allocator hands them
// out. A holder adds up its changes by itself and reports them in steps, so that a message costs no atomic operation.
#pragma once
#include <atomic>
#include <cstdint>

namespace pipit::js::store {

enum class MemoryPressure : uint8_t {
  none,
  near_limit,  // caches shrink to their smallest size
  at_limit,    // also, what would make memory grow is refused; acknowledging and deleting still work
};

struct MemoryUse {
  // Of the whole server; 0: none. It does not change while JetStream is open. Sizes that are not configured follow from it.
  uint64_t limit = 0;

  // Written by the server.
  std::atomic<MemoryPressure> pressure{MemoryPressure::none};

  // Written by JetStream, also without a limit.
  std::atomic<int64_t> caches{0};          // what can be read from the disk again
  std::atomic<int64_t> indexes{0};         // what file streams need in memory
  std::atomic<int64_t> writes{0};          // what waits for the disk
  std::atomic<int64_t> memory_streams{0};  // their messages, with all overhead
  std::atomic<int64_t> consumers{0};       // their state, mostly unacknowledged messages
};

}  // namespace pipit::js::store
