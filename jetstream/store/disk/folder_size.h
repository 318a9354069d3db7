// FolderSize: the bytes of all files of a store, for monitoring. Any thread that may wait for the disk.
#pragma once
#include <cstdint>
#include <iterator>
#include <mutex>
#include <string>

#include "jetstream/store/vfs.h"

namespace pipit::js::store {

class FolderSize {
 public:
  // A measurement opens each file, so its result is reused for 5 ms per file. `now_ns` is monotonic.
  uint64_t bytes(Vfs& vfs, int64_t now_ns) {
    constexpr int64_t kValidNsPerFile = 5'000'000;
    const std::lock_guard lock(mutex_);
    if (now_ns < valid_until_ns_) return bytes_;
    const auto names = vfs.list();
    if (!names) return bytes_;
    bytes_ = 0;
    for (const std::string& name : names.value()) bytes_ += size_of_file(vfs, name);
    valid_until_ns_ = now_ns + std::ssize(names.value()) * kValidNsPerFile;
    return bytes_;
  }

 private:
  std::mutex mutex_;
  uint64_t bytes_ = 0;
  int64_t valid_until_ns_ = INT64_MIN;
};

}  // namespace pipit::js::store
