// Keeps Segment::kept_bytes() accurate in segments with compressed messages.
//
// Deletions know only counted sizes. These say little about disk space where reports that shrink to a fiftieth lie beside photos that
// do not shrink. The offsets in the index give the stored sizes, so the store reads them after enough deletions. The result is not
// saved: a start measures again.
#pragma once
#include <cstdint>

#include "jetstream/store/fair_mutex.h"
#include "jetstream/store/log/segment_files.h"
#include "jetstream/store/state/state.h"

namespace pipit::js::store {

// [with the store's lock] True if the segment's estimate may be too wrong. A tight disk (DiskReserve::is_tight) needs a closer one.
bool needs_measuring(const Segment& segment, bool is_tight, int64_t monotonic_ns);

// [the thread of tidy(), without the lock] Measures some of these segments. Returns false if none is left.
bool measure_kept_bytes(FairMutex& store_lock, const State& state, SegmentFiles& files,
                        bool is_tight, int64_t monotonic_ns);

}  // namespace pipit::js::store
