#include "jetstream/store/file/compaction/id_space.h"

#include <set>

namespace pipit::js::store {

void release_unneeded_ids(State& state, Clock& clock, int64_t now_ns) {
  if (!state.dropping.empty()) return;  // the deletion may still fail
  std::set<const Segment*> needed;
  for (const auto& [id, stream] : state.streams) {
    const int64_t window_ns = stream->settings.duplicate_window_ns;
    const int64_t after_ns = now_ns - window_ns - clock.set_forward_ns(window_ns);
    for (const auto& part : stream->parts)
      if (part->ids > 0 && part->newest_ns > after_ns) needed.insert(part->segment.get());
  }
  for (const auto& segment : state.segments)
    if (segment->live == 0 && !needed.contains(segment.get())) segment->ids_until_ns = 0;
}

bool forget_deleted_ids(State& state, int64_t now_ns) {
  uint64_t bytes = 0;
  for (const auto& [id, stream] : state.streams)
    for (const auto& part : stream->parts)
      if (has_only_ids(*part->segment, now_ns)) bytes += uint64_t{part->ids} * sizeof(IdRow);
  if (bytes < kWorthReleasingBytes) return false;
  for (const auto& segment : state.segments)
    if (segment->live == 0) segment->ids_until_ns = 0;
  return true;
}

bool has_space_to_release(const State& state, int64_t now_ns) {
  uint64_t bytes = 0;
  for (const auto& segment : state.segments)
    if (segment->may_go(now_ns) && segment != state.segments.back()) bytes += segment->end;
  return bytes >= kWorthReleasingBytes;
}

}  // namespace pipit::js::store
