// How the folder of a FileStore follows the limit of its streams (FileStoreOptions::disk_limit).
//
// Segments get a 64th of the limit, because the active one, the spare, `room`, a copy and those that wait for a checkpoint
// add to what the messages need. Deleted messages take space until their segment is rewritten. When they take a tenth
// beyond the limit, tidy() rewrites the most wasteful segments without a pause; from a sixth on, publishers wait for it.
// They wait in the same way when the disk itself is short of space (disk_pressure.h).
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "jetstream/store/file/compaction/compression.h"
#include "jetstream/store/file/file_store.h"
#include "protocol/to_size.h"

namespace pipit::js::store {
namespace {

constexpr uint64_t kSegmentsInLimit = 64;
constexpr uint64_t kSegmentBesides = 256u << 10;
constexpr uint64_t kSlackBytes = 512u << 10;

uint64_t limit_of(const FileStoreOptions& options) {
  return static_cast<uint64_t>(options.disk_limit->load(std::memory_order_relaxed));
}

// Estimates the size of the segment's copy, which omits deletion records and most batch headers.
uint64_t needed_bytes(const Segment& segment) {
  const bool is_old = segment.format.version < kFormatVersion;
  if (segment.sorted && !is_old) return segment.kept_bytes();
  // Overhead per message. That of an old format must not count as waste, or publishers would wait
  // for its conversion.
  const uint64_t around = is_old ? 80 : 16;
  return std::min(segment.kept_bytes(), segment.live_bytes + segment.live * around);
}

}  // namespace

// Each segment costs two checkpoint writes, so it is at least as large as both.
uint64_t FileStore::segment_bytes() const {
  if (options_.disk_limit == nullptr) return options_.segment_bytes;
  return std::min(options_.segment_bytes,
                  limit_of(options_) / kSegmentsInLimit + kSegmentBesides +
                      2 * checkpoint_bytes_.load(std::memory_order_relaxed));
}

void FileStore::weigh_folder() {
  const int64_t now = dead_at();
  if (options_.shares_disk) pressure_.weigh(state_, now);
  const bool waits_for_disk =
      pressure_.is_critical() && !health_.is_failing() &&
      (pressure_.awaits_release() || (pressure_.is_short() && !cannot_rewrite_));
  behind_bytes_ = to_size(std::min<uint64_t>(options_.behind_bytes, pressure_.most_pending()));
  if (options_.disk_limit == nullptr) {
    waits_for_space_ = waits_for_disk;
    return;
  }
  uint64_t taken = 0, needed = 0;
  dead_bytes_ = 0;
  const DeferredCopies deferred(state_);
  for (const auto& segment : state_.segments) {
    // Nothing can be done yet about the active segment, or one that a snapshot holds.
    if (segment == state_.segments.back() || segment->is_dead(now) != segment->may_go(now))
      continue;
    taken += deferred.contains(*segment) ? needed_bytes(*segment) : occupied_bytes(*segment);
    needed += needed_bytes(*segment);
    if (segment->is_dead(now)) dead_bytes_ += occupied_bytes(*segment);
  }
  // Small messages take more than their counted size, and the limit excludes internal streams.
  const uint64_t base = std::max(needed, limit_of(options_));
  const uint64_t beyond = taken - std::min(taken, base), segment = segment_bytes();
  is_near_disk_limit_ = beyond > base / 10 + kSlackBytes;
  waits_for_space_ =
      waits_for_disk || (beyond > base / 6 + 2 * kSlackBytes && !health_.is_failing() &&
                         (dead_bytes_ >= segment || !cannot_rewrite_));
  behind_bytes_ = to_size(std::min<uint64_t>(behind_bytes_, 2 * segment));
}

// Returns an index into state_.segments, or its size if no segment is worth a copy.
size_t FileStore::most_wasteful_segment(
    const std::function<bool(const std::shared_ptr<Segment>&)>& is_usable) const {
  const auto& all = state_.segments;
  size_t worst = all.size();
  double most = 1.0 / 16;
  for (size_t i = 0; i < all.size() && all[i] != written_to_; ++i) {
    const uint64_t size = occupied_bytes(*all[i]), waste = size - needed_bytes(*all[i]);
    const double share = static_cast<double>(waste) / static_cast<double>(size);
    if (waste < kPage || share <= most || !is_usable(all[i])) continue;
    worst = i;
    most = share;
  }
  return worst;
}

}  // namespace pipit::js::store
