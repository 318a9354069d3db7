#include "server/parts/http/static_files/content_hashes.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string>

#include "transport/platform/clock.h"

namespace pipit::static_files {
namespace {

// Each block's hash is the seed of the next, so another size would change the ETags of large files.
constexpr uint64_t kHashedBlockBytes = uint64_t{64} * 1024;
constexpr int kBlocksPerStep = 16;
// They take about 1 MB. Beyond this number, files are hashed again.
constexpr size_t kMaxKnownFiles = 16384;
// File times can be this coarse, so a file that has just changed can change again and keep its time.
constexpr int64_t kFileTimeStepNs = 2'000'000'000;

}  // namespace

ContentHashes::Progress ContentHashes::begin(const net::FileStatus& status,
                                             std::optional<int64_t> changed_ns) {
  if (status.size <= kHashedBlockBytes || !changed_ns ||
      std::abs(net::unix_clock_ns() - *changed_ns) < kFileTimeStepNs)
    return {};
  const std::array<uint64_t, 6> version = {status.device,
                                           status.inode,
                                           status.size,
                                           static_cast<uint64_t>(status.modified_s),
                                           static_cast<uint64_t>(status.modified_ns),
                                           static_cast<uint64_t>(*changed_ns)};
  return {.version = XXH64(version.data(), sizeof version, 0)};
}

bool ContentHashes::advance(const net::PublicFile& file, Progress& progress) {
  exchange(progress);
  const uint64_t size = file.status().size;
  std::string block;
  for (int left = kBlocksPerStep; left > 0 && progress.bytes < size; --left) {
    block.clear();
    const auto length = static_cast<size_t>(std::min(size - progress.bytes, kHashedBlockBytes));
    if (!file.read(progress.bytes, length, block)) return false;
    progress.hash = XXH64(block.data(), length, progress.hash);
    progress.bytes += length;
  }
  exchange(progress);
  return true;
}

void ContentHashes::exchange(Progress& progress) {
  if (progress.version == 0) return;
  const std::scoped_lock lock(mutex_);
  if (known_.size() > kMaxKnownFiles) known_.clear();
  Progress& known = known_[progress.version];
  if (known.bytes > progress.bytes) progress = known;
  known = progress;
}

}  // namespace pipit::static_files
