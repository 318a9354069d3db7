// The table of all sizes that follow from `memory_limit`, in the server and in JetStream.
//
// Only what clients cannot see belongs here: caches, segments, batches, windows and socket buffers. Reaching one of these
// sizes costs time, and refuses nothing. What may be refused has a MemoryOwner.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace pipit::js::store {

struct LimitSize {
  uint64_t parts;      // the size is the limit divided by this
  uint64_t least = 1;  // but not less than this

  // Requires a limit.
  constexpr uint64_t of(uint64_t limit) const { return std::max(limit / parts, least); }
  // For each of so many `sharers`. At most `usual`, which is also the size if `limit` is 0.
  constexpr size_t within(uint64_t limit, size_t usual, uint64_t sharers = 1) const {
    return limit == 0 ? usual : static_cast<size_t>(std::min<uint64_t>(of(limit / sharers), usual));
  }
};

namespace sizes {

// ---- The budget.
inline constexpr LimitSize kInTransit{8};  // that owners leave to messages

// ---- The broker and its connections.
inline constexpr LimitSize kReactors{16 << 20};  // their number
inline constexpr LimitSize kMatchCaches{32}, kMatchCachesWhenShort{256};
inline constexpr LimitSize kSpareSlabs{16};
inline constexpr LimitSize kFreeHeap{256, 128 << 10};  // that malloc keeps
inline constexpr LimitSize kClosedConnections{64};
inline constexpr LimitSize kSocketBuffers{2048, 16 << 10};  // of one connection, in the kernel
inline constexpr LimitSize kReadsOfPaused{64, 4096};  // what paused clients keep of their reads
inline constexpr LimitSize kMail{32};                 // between reactors
inline constexpr LimitSize kUnreadPages{16};          // of monitoring; further requests wait
inline constexpr LimitSize kGuardStep{64};  // of growth, after which memory is weighed again

// ---- Links and outboxes.

// ---- The store.

// ---- Streams and consumers.

// ---- MQTT.

}  // namespace sizes
}  // namespace pipit::js::store

namespace pipit {
namespace sizes = js::store::sizes;
}  // namespace pipit
