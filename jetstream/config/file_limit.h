// The default of max_file_store, which limits the total size of all file streams.
#pragma once
#include <algorithm>
#include <cstdint>

namespace pipit::js {

// The disk's usage before the store is opened, in bytes.
struct DiskSpace {
  uint64_t free = 0;
  uint64_t taken = 0;  // used by the store's own files
};

// Returns three quarters of the free space plus the store's own files, so a restart keeps the
// limit. The result also leaves room above the `held` bytes. Otherwise the server would reject
// every publish after a restart if other programs have filled the disk, or if messages are
// compressed.
constexpr int64_t default_file_limit(const DiskSpace& disk, uint64_t held) {
  const uint64_t share = (disk.free + disk.taken) / 4 * 3;
  return static_cast<int64_t>(std::max(share, held + disk.free / 8));
}

}  // namespace pipit::js
