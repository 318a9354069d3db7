// How a full disk gets back the space of segments that remain only for the ids of deleted messages.
//
// Usually a rewrite frees the payloads, and keeps the ids in an index. The store forgets ids within their duplicate window only if
// that index finds no room, or if a purge has left the disk full. All functions need the store's lock.
#pragma once
#include <cstdint>

#include "jetstream/store/state/state.h"
#include "jetstream/store/vfs.h"

namespace pipit::js::store {

// Less space than this is not worth a checkpoint on a full disk.
inline constexpr uint64_t kWorthReleasingBytes = 128U << 10;

inline bool has_only_ids(const Segment& segment, int64_t now_ns) {
  return segment.live == 0 && !segment.is_dead(now_ns);
}

// Makes segments releasable whose ids belong to deleted streams, or lie outside a shortened
// duplicate window.
void release_unneeded_ids(State& state, Clock& clock, int64_t now_ns);

// Makes all segments with only ids releasable, if that frees enough space. Returns true if it did.
bool forget_deleted_ids(State& state, int64_t now_ns);

// True if the next checkpoint frees enough space without any loss.
bool has_space_to_release(const State& state, int64_t now_ns);

}  // namespace pipit::js::store
