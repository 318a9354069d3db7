// ContentHashes: the hashes from which the ETags of files are made. They depend only on the content, so servers agree on them.
//
// It remembers the progress for large files, so all requests for one version of a file together read it about once.
// Any thread may call it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <unordered_map>

#include "transport/platform/file.h"

namespace pipit::static_files {

class ContentHashes {
 public:
  // The hash of a file's first `bytes` bytes.
  struct Progress {
    uint64_t version = 0;  // identifies the file and its content; 0: not remembered
    uint64_t bytes = 0, hash = 0;
  };

  // `changed_ns`: the file's net::file_change_time_ns().
  static Progress begin(const net::FileStatus& status, std::optional<int64_t> changed_ns);
  // Reads at most 1 MiB further, and waits for the disk. The hash is complete when `progress.bytes` is the file's size.
  // False: the file cannot be read.
  [[nodiscard]] bool advance(const net::PublicFile& file, Progress& progress);

 private:
  // Leaves the further of `progress` and the remembered one in both.
  void exchange(Progress& progress);

  std::mutex mutex_;
  std::unordered_map<uint64_t, Progress> known_;
};

}  // namespace pipit::static_files
