// The table of all sizes that follow from `memory_limit`, in the server and in JetStream.
//
// This table has only internal sizes: caches, segments, batches, windows and socket buffers.
// Reaching one of them slows the server down, but rejects no request. Memory whose growth can be
// rejected has a MemoryOwner instead.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace pipit {

struct LimitSize {
  uint64_t parts;      // the size is the limit divided by this
  uint64_t least = 1;  // but not less than this

  // Requires a limit.
  constexpr uint64_t of(uint64_t limit) const { return std::max(limit / parts, least); }
  // The size divided by `sharers`. At most `usual`, which is also the size if `limit` is 0.
  constexpr size_t within(uint64_t limit, size_t usual, uint64_t sharers = 1) const {
    return limit == 0 ? usual : static_cast<size_t>(std::min<uint64_t>(of(limit / sharers), usual));
  }
};

namespace sizes {

// ---- The budget.
inline constexpr LimitSize kInTransit{8};      // reserved for messages in transit
inline constexpr LimitSize kLeastClients{64};  // available to clients even if no memory is free

// ---- The broker and its connections.
inline constexpr LimitSize kReactors{16 << 20};  // their number
inline constexpr LimitSize kMatchCaches{32}, kMatchCachesWhenShort{256};
inline constexpr LimitSize kSpareSlabs{16};
inline constexpr LimitSize kFreeHeap{256, 128 << 10};  // freed memory that malloc keeps
inline constexpr LimitSize kClosedConnections{64};
inline constexpr LimitSize kRememberedRates{128};           // rate state of disconnected users
inline constexpr LimitSize kSocketBuffers{2048, 16 << 10};  // of one connection, in the kernel
inline constexpr LimitSize kReadsOfPaused{64, 4096};        // input buffered for paused clients
inline constexpr LimitSize kMail{32};                       // messages between reactors
inline constexpr LimitSize kUnreadPages{16};  // unread monitoring responses; further requests wait
inline constexpr LimitSize kGuardStep{64};    // growth after which memory is measured again

// ---- Links and outboxes.
// Output queued for a link that is not charged to it.
inline constexpr LimitSize kLinkInTransit{16};
inline constexpr LimitSize kOutboxWindows{16, 128 << 10};
inline constexpr LimitSize kDeliveriesToClient{128};  // pending bytes at which consumers pause

// ---- The store. Filters, caches and the indexes of two segments take a quarter of the limit together.
inline constexpr LimitSize kBloomFilters{7};
inline constexpr LimitSize kBlockCache{48};
inline constexpr LimitSize kMessageCache{256};
inline constexpr LimitSize kWriteBatch{128};
// Publishers pause at this size. Buffers that double and the undo steps make records take up to four times as much.
inline constexpr LimitSize kWritesBehind{64};
// Pending writes while no memory is free and publishers are paused.
inline constexpr LimitSize kWritesWithoutRoom{16};
inline constexpr LimitSize kSegmentIndex{28};
inline constexpr LimitSize kIndexSort{24};
inline constexpr LimitSize kParts{16};             // of all file streams; then segments are merged
inline constexpr LimitSize kSegmentRecords{1024};  // a number, not bytes
// Memory of freed files that new files may reuse without a check.
inline constexpr LimitSize kDisklessReuse{16};

// ---- Streams and consumers.
inline constexpr LimitSize kCounterCache{128};     // per stream
inline constexpr LimitSize kReadAhead{16};         // total for all consumers
inline constexpr LimitSize kDeliveriesInMail{64};  // in transit to another reactor
inline constexpr LimitSize kDeferredPublishes{32};
inline constexpr LimitSize kDirectAnswers{32};  // in transit to a reactor
inline constexpr LimitSize kRemoteArrivals{8};  // of each remote source; the rest is fetched again
inline constexpr LimitSize kBackupWindow{64};

// ---- MQTT.
inline constexpr LimitSize kMqttUnstored{32, 256 << 10};  // per publisher
inline constexpr LimitSize kMqttSlabs{8};                 // of a reactor; then publishers pause
inline constexpr LimitSize kMqttSentAhead{16, 2048};      // total for all queues

}  // namespace sizes
}  // namespace pipit
