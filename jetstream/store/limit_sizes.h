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

// ---- Links and outboxes.
inline constexpr LimitSize kLinkInTransit{16};  // waits for a link without being charged to it
inline constexpr LimitSize kOutboxWindows{16, 128 << 10};
inline constexpr LimitSize kDeliveriesToClient{128};  // that wait before consumers pause

// ---- The store.

// ---- Streams and consumers.

// ---- MQTT.

}  // namespace sizes
}  // namespace pipit::js::store
