// ResultPool: results that a cache has replaced while mail to other reactors still refers to them.
// Once that mail is delivered, the cache fills them again, so that a miss allocates nothing.
//
// Only the cache's thread uses the pool. Other threads read its results and release their own
// references, but add none to a result that they do not hold.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "server/router/group_lists.h"
#include "server/router/match_result.h"

namespace pipit::router {

// Counts shared queue groups in full, because any one result can keep them alive.
inline uint64_t result_bytes(const MatchResult& result) {
  uint64_t bytes = sizeof(MatchResult) + result.plain.capacity() * sizeof(SubRef) +
                   result.slices.capacity() * sizeof(ReactorSlice);
  if (!result.group_list) return bytes;
  bytes += GroupLists::kBytesPerList;
  for (const QueueGroup& group : result.groups)
    bytes += sizeof(QueueGroup) + group.name.capacity() + group.share.capacity() +
             group.members.capacity() * sizeof(SubRef);
  return bytes;
}

// True if `result` is the only reference, so that its holder may change the result. The acquire
// orders that change after the last reads of other threads (partner: MatchRef::reset).
inline bool is_unshared(const MatchRef& result) {
  return result->refs.load(std::memory_order_acquire) == 1;
}

class ResultPool {
 public:
  // Takes a result that is still shared, and returns an unshared one with any content. The pool
  // grows only while its oldest result is shared too, and only up to `max_bytes`.
  MatchRef exchange(MatchRef shared, uint64_t max_bytes) {
    const uint64_t added = result_bytes(*shared) + kBytesPerSlot;
    const bool is_free = !ring_.empty() && is_unshared(ring_[oldest_]);
    if (!is_free && bytes_ + added <= max_bytes) {
      bytes_ += added;
      ring_.push_back(std::move(shared));
    } else if (!ring_.empty()) {
      // A result that is held for long gives way too, because it blocks all behind it.
      MatchRef& slot = ring_[oldest_];
      const uint64_t others = bytes_ - result_bytes(*slot) - kBytesPerSlot;
      if (++oldest_ == ring_.size()) oldest_ = 0;
      if (others + added <= max_bytes) {
        bytes_ = others + added;
        std::swap(slot, shared);
        if (is_free) return shared;
      }
    }
    return MatchRef(new MatchResult);
  }

  size_t size() const { return ring_.size(); }
  uint64_t bytes() const { return bytes_; }

 private:
  static constexpr size_t kBytesPerSlot = 2 * sizeof(MatchRef);  // a vector grows by doubling

  std::vector<MatchRef> ring_;  // from `oldest_` on, in about the order of arrival
  size_t oldest_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace pipit::router
