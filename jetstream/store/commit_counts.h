// CommitCounts: how much a store has written and how long its disk took, for monitoring.
//
// The store's threads count; any thread reads. Everything counts from the start.
#pragma once
#include <atomic>
#include <cstdint>

namespace pipit::js::store {

struct CommitCounts {
  std::atomic<uint64_t> commits{0};  // written batches
  std::atomic<uint64_t> bytes{0};    // total size of these batches
  std::atomic<uint64_t> syncs{0};
  std::atomic<int64_t> sync_ns{0};  // the time of all syncs
  // The size of all rewritten segments and their indexes. Always 0 without a disk.
  std::atomic<uint64_t> compaction_bytes{0};
};

}  // namespace pipit::js::store
