// PinnedSegment keeps the files of a segment from being deleted or reused. Every read outside the store's lock needs one.
//
// A pin delays neither a checkpoint nor an erasure, so a reader may still find its record overwritten. A checkpoint that drops a
// pinned segment leaves it in the State as retired, and the store's first turn after the last pin releases its files.
//
// A pin may end on any thread, with or without the lock, and after the end of the store.
#pragma once
#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "jetstream/store/fair_mutex.h"
#include "jetstream/store/state/state.h"

namespace pipit::js::store {

// Publishers may wait for the space that a call pins. They never wait for a snapshot, because a client decides when that ends.
enum class PinnedBy : uint8_t { call, snapshot };

class PinnedSegment {
 public:
  // The State must have the segment. Requires: the caller holds `store_lock`.
  PinnedSegment(std::shared_ptr<Segment> segment, [[maybe_unused]] const FairMutex& store_lock,
                PinnedBy by = PinnedBy::call)
      : segment_(std::move(segment)),
        count_(by == PinnedBy::call ? &segment_->call_pins : &segment_->snapshot_pins) {
    PIPIT_ASSERT(store_lock.is_held_by_caller());
    count_->fetch_add(1, std::memory_order_relaxed);
  }
  PinnedSegment(PinnedSegment&&) noexcept = default;
  ~PinnedSegment() {
    if (segment_) count_->fetch_sub(1, std::memory_order_release);
  }

  const std::shared_ptr<Segment>& get() const { return segment_; }
  Segment& operator*() const { return *segment_; }
  Segment* operator->() const { return segment_.get(); }

 private:
  std::shared_ptr<Segment> segment_;
  std::atomic<uint32_t>* count_;
};

// A copy of a part, with its deletions of that moment. Only `part.live_index` still needs the lock.
struct PinnedPart {
  PinnedPart(const Part& original, const FairMutex& store_lock, PinnedBy by = PinnedBy::call);

  Part part;
  PinnedSegment pin;
};

// A copy frees nothing while a snapshot pins its source, so a slow backup could double the size of its stream. But overlapping
// snapshots must not prevent all copies. So copies of pinned segments wait only while a snapshot pins the source of an earlier copy.
// Valid while the caller holds the store's lock.
class DeferredCopies {
 public:
  explicit DeferredCopies(const State& state);
  bool contains(const Segment& segment) const {
    return has_pinned_source_ && segment.is_in_snapshot() && !segment.poisoned;
  }

 private:
  bool has_pinned_source_;
};

}  // namespace pipit::js::store
