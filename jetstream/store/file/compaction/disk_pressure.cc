#include "jetstream/store/file/compaction/disk_pressure.h"

#include <algorithm>

#include "jetstream/store/file/compaction/compression.h"
#include "jetstream/store/file/compaction/id_space.h"

namespace pipit::js::store {

// The first copy also drops batch headers and deletion records, and lets small segments share their files.
uint64_t copy_gain(const Segment& segment) {
  const uint64_t kept = segment.kept_bytes();
  if (segment.sorted) return occupied_bytes(segment) - kept;
  // A message's record is about 8 bytes smaller than its counted size.
  const uint64_t records = segment.live_bytes - uint64_t{8} * segment.live;
  return segment.end - std::min(kept, records) + kFileOverhead;
}

// A segment has only one first copy, so a lower threshold for it cannot multiply the writes. Large segments keep the usual one:
// otherwise a large disk would be copied completely before it counts as full.
uint64_t least_gain(const Segment& segment) {
  constexpr uint64_t kSmallSegment = 8U << 20;
  return segment.end / (segment.sorted || segment.end > kSmallSegment ? 16 : 128);
}

void DiskPressure::weigh(const State& state, int64_t now_ns) {
  constexpr uint64_t kHeadroom = 2U << 20;  // holds a message of the default max_payload
  free_ = measured_;
  dead_ = 0;
  is_short_ = is_critical_ = false;
  if (free_ == kPlenty) return;
  uint64_t stored = 0, largest = 0, waste = 0;
  const auto uncompressed = segments_to_compress(state);
  for (const auto& segment : state.segments) {
    // The store cannot release the active segment, or one that a snapshot holds.
    if (segment == state.segments.back() || segment->is_in_snapshot()) continue;
    stored += segment->end;
    largest = std::max(largest, segment->end);
    if (segment->is_dead(now_ns))
      dead_ += occupied_bytes(*segment);
    else if (uncompressed.contains(segment.get()))
      waste += std::max(segment->end / 2, copy_gain(*segment));
    else if (const uint64_t gain = copy_gain(*segment); gain >= least_gain(*segment))
      waste += gain;
  }
  const uint64_t headroom = std::min(kHeadroom, stored / 4);
  is_short_ = waste > 2 * kFileOverhead && free_ + dead_ < std::max(waste / 2, headroom);
  is_critical_ = free_ < std::max(2 * largest, headroom);
}

uint64_t DiskPressure::worth_releasing() const { return std::max(kWorthReleasingBytes, free_ / 4); }

bool DiskPressure::awaits_release() const {
  return free_ != kPlenty && (is_releasing_ || dead_ >= worth_releasing());
}

uint64_t DiskPressure::most_pending() const {
  constexpr uint64_t kLeastPending = 256U << 10;
  return std::max(kLeastPending, free_ / 4);
}

}  // namespace pipit::js::store
