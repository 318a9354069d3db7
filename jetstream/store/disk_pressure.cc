#include "jetstream/store/disk_pressure.h"

#include <algorithm>

#include "jetstream/store/id_space.h"

namespace pipit::js::store {

// The first copy also drops batch headers and deletion records. A message's record is about as large as its counted size.
uint64_t copy_gain(const Segment& segment) {
  const uint64_t kept = segment.kept_bytes();
  return segment.end - (segment.sorted ? kept : std::min(kept, segment.live_bytes));
}

// A segment has only one first copy, so a lower threshold for that copy cannot multiply the writes.
uint64_t least_gain(const Segment& segment) { return segment.end / (segment.sorted ? 16 : 64); }

void DiskPressure::weigh(const State& state, int64_t now_ns) {
  constexpr uint64_t kHeadroom = 2U << 20;  // holds a message of the default max_payload
  free_ = measured_;
  dead_ = 0;
  is_short_ = is_critical_ = false;
  if (free_ == kPlenty) return;
  uint64_t stored = 0, largest = 0, waste = 0;
  for (const auto& segment : state.segments) {
    // The store cannot release the active segment, or one that a snapshot holds.
    if (segment == state.segments.back() || segment->hold.use_count() > 1) continue;
    stored += segment->end;
    largest = std::max(largest, segment->end);
    if (segment->is_dead(now_ns))
      dead_ += segment->end;
    else if (const uint64_t gain = copy_gain(*segment); gain >= least_gain(*segment))
      waste += gain;
  }
  const uint64_t headroom = std::min(kHeadroom, stored / 4);
  is_short_ = waste > kLeastCopyGain && free_ + dead_ < std::max(waste / 2, headroom);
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
