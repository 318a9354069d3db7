// Makes the Bloom filters of sealed parts, in the background. They are not stored, so a start need not wait for them:
// a lookup reads the index of a part that has no filter yet. When the filters do not fit into their memory, they are made
// again with fewer bits for each key, because one missing filter costs more reads than many that are less exact.
// A shortage that others cause only drops filters, so they are as exact as before when it is over.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "jetstream/store/file/file_store.h"

namespace pipit::js::store {
namespace {

// Returns the newest sealed part with ids inside the duplicate window and no filter. Also frees the
// filters of older parts, and records in the stream where the newer ones begin.
std::shared_ptr<Part> part_without_id_filter(Stream& stream, int64_t now_ns) {
  std::shared_ptr<Part> chosen;
  const int64_t since = now_ns - stream.settings.duplicate_window_ns;
  uint64_t from = stream.last_seq + 1;
  for (auto each = stream.parts.rbegin(); each != stream.parts.rend(); ++each) {
    Part& part = **each;
    if (stream.has_no_ids(part, since)) break;
    if (part.newest_ns < since) {
      part.id_filter.reset();
      continue;
    }
    from = part.first_seq;
    if (!chosen && part.ids > 0 && !part.live_index && !part.id_filter) chosen = *each;
  }
  stream.ids_from = from;
  stream.ids_since_ns = since;
  return chosen;
}

std::shared_ptr<Part> part_without_subject_filter(const Stream& stream) {
  if (!stream.is_searched_by_subject) return nullptr;
  for (auto each = stream.parts.rbegin(); each != stream.parts.rend(); ++each)
    if ((*each)->live > 0 && !(*each)->live_index && !(*each)->subject_filter) return *each;
  return nullptr;
}

// Takes one step towards room for another filter: frees one that is denser than new ones, or makes new ones less dense.
// False: there is no such step now.
bool thin_out(State& state, BloomFilter::Budget& budget) {
  for (const auto& [id, stream] : state.streams) {
    for (const auto& part : stream->parts) {
      for (auto* filter : {&part->id_filter, &part->subject_filter}) {
        if (!*filter || (*filter)->bits_per_key() <= budget.bits_per_key) continue;
        if (filter->use_count() > 1) return false;  // a snapshot would keep its memory
        filter->reset();
        return true;
      }
    }
  }
  if (budget.bits_per_key == 1) return false;
  budget.bits_per_key -= budget.bits_per_key > 8 ? 2 : 1;
  return true;
}

}  // namespace

// Filters get half of the available memory; the other half is for messages.
uint64_t FileStore::room_for_filters() const {
  return options_.memory->limit == 0 ? UINT64_MAX : options_.memory->free_bytes() / 2;
}

void FileStore::drop_filters_without_room() {
  const uint64_t room = room_for_filters();
  for (const auto& [id, stream] : state_.streams) {
    for (const auto& part : stream->parts) {
      if (filters_.bytes <= room) return;
      for (auto* filter : {&part->id_filter, &part->subject_filter})
        if (filter->use_count() == 1) filter->reset();
    }
  }
}

// One pass over the streams serves many small parts, so that the cost of a filter does not grow with the number of streams.
bool FileStore::make_filters() {
  struct Chosen {
    std::shared_ptr<Part> part;
    PinnedSegment segment;
    StreamId stream = 0;
    uint32_t count = 0;
    bool is_for_ids = false;
  };
  std::vector<Chosen> all;
  {
    const std::lock_guard lock(mutex_);
    const int64_t now = clock_.wall_ns();
    uint64_t ids = 0, subjects = 0;
    for (const auto& [id, stream] : state_.streams) {
      if (auto part = part_without_id_filter(*stream, now);
          part && ids < options_.segment_records) {
        ids += part->ids;
        all.push_back({part, {part->segment, mutex_}, id, part->count, true});
      }
      if (subjects >= options_.segment_records) continue;
      if (auto part = part_without_subject_filter(*stream)) {
        subjects += part->count;
        all.push_back({part, {part->segment, mutex_}, id, part->count, false});
      }
    }
  }
  if (all.empty() && filters_.bytes < filters_.most / 2)
    filters_.bits_per_key = std::min(filters_.bits_per_key + 1, BloomFilter::kMostBitsPerKey);
  bool has_made_one = false;
  for (const Chosen& chosen : all) {
    // The margin prevents building and dropping the same filter repeatedly.
    if (filters_.bytes + filters_.most / 8 > room_for_filters()) break;
    auto index = files_.index(chosen.segment, chosen.count, chosen.stream);
    // Skips an index with missing messages, which find_missing() has to handle first.
    if (!index || index.value()->size() != chosen.count) continue;
    auto filter = chosen.is_for_ids ? BloomFilter::of_ids(*index.value(), filters_)
                                    : BloomFilter::of_subjects(*index.value(), filters_);
    if (!filter) continue;
    const std::lock_guard lock(mutex_);
    if (!filter.value()) return thin_out(state_, filters_) || has_made_one;
    (chosen.is_for_ids ? chosen.part->id_filter : chosen.part->subject_filter) =
        std::move(filter).value();
    has_made_one = true;
  }
  return has_made_one;
}

}  // namespace pipit::js::store
