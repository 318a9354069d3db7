#include "jetstream/store/log/pinned_segment.h"

#include <algorithm>

namespace pipit::js::store {

PinnedPart::PinnedPart(const Part& original, const FairMutex& store_lock, PinnedBy by)
    : part(original), pin(original.segment, store_lock, by) {}

DeferredCopies::DeferredCopies(const State& state)
    : has_pinned_source_(std::ranges::any_of(state.segments, [](const auto& segment) {
        return !segment->copied_parts.empty() && segment->is_in_snapshot();
      })) {}

}  // namespace pipit::js::store
