// CommitCounts: how much a store has written and how long its disk took, for monitoring.
//
// The store's threads count; any thread reads. Everything counts from the start.
#pragma once
#include <atomic>
#include <cstdint>

namespace pipit::js::store {

struct CommitCounts {
  std::atomic<uint64_t> commits{0};  // batches of messages that were written together
  std::atomic<uint64_t> bytes{0};    // in these
  std::atomic<uint64_t> syncs{0};
  std::atomic<int64_t> sync_ns{0};  // the time of all syncs
  // Of the segments that were rewritten on a disk, with their indexes.
  std::atomic<uint64_t> compaction_bytes{0};
};

}  // namespace pipit::js::store
