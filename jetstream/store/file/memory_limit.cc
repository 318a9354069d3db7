// Fits a FileStore into the server's memory limit, and reports its memory use.
#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <mutex>

#include "jetstream/store/file/file_store.h"
#include "protocol/to_size.h"
#include "server/buffers/budget/limit_sizes.h"

namespace pipit::js::store {
namespace {

constexpr uint64_t kGaugeStep = 16u << 10;
constexpr size_t kSmallestCache = 128u << 10;
constexpr size_t kAroundObject = 32;  // the allocator's header, and the counters of a shared_ptr

}  // namespace

FileStoreOptions FileStore::within_memory_limit(FileStoreOptions options) {
  const uint64_t limit = options.memory->limit;
  if (limit == 0) return options;
  const auto lower = [limit](size_t& size, LimitSize most) { size = most.within(limit, size); };
  lower(options.filter_bytes, sizes::kBloomFilters);
  lower(options.cache_bytes, sizes::kBlockCache);
  lower(options.message_cache_bytes, sizes::kMessageCache);
  lower(options.part_bytes, sizes::kParts);
  lower(options.batch_bytes, sizes::kWriteBatch);
  lower(options.behind_bytes, sizes::kWritesBehind);
  options.index_bytes = std::min(options.index_bytes, sizes::kSegmentIndex.of(limit));
  lower(options.build_bytes, sizes::kIndexSort);
  // A power of two fills the vectors of the index.
  options.segment_records = static_cast<uint32_t>(std::min<uint64_t>(
      options.segment_records, std::bit_floor(sizes::kSegmentRecords.of(limit) + 1)));
  options.unindexed_segments = 1;
  return options;
}

void FileStore::watch_memory() {
  const bool is_short =
      options_.memory->pressure.load(std::memory_order_relaxed) != MemoryPressure::none;
  files_.cache().set_size(is_short ? std::min(kSmallestCache, options_.cache_bytes)
                                   : options_.cache_bytes);
  const size_t blocks = files_.bytes();
  const std::lock_guard lock(mutex_);
  state_.tails.set_size(options_.cache_bytes / (is_short ? 4 : 2));
  messages_.set_paused(is_short);
  if (is_short) spares_.clear();
  drop_filters_without_room();
  const uint64_t room = std::min<uint64_t>(filters_.most, room_for_filters());
  const size_t tokens = tokens_.fit_into(to_size(room - std::min<uint64_t>(room, filters_.bytes)));
  caches_tally_.set(blocks + messages_.bytes() + filters_.bytes + tokens + state_.tails.bytes(),
                    kGaugeStep);
  report_writes();
}

void FileStore::report_writes() {
  uint64_t bytes = 0;
  const auto add = [&bytes](const auto& each) {
    bytes += each.bytes.capacity() + each.undo.capacity() * sizeof(UndoStep);
  };
  for (const Batch& batch : pending_) add(batch);
  for (const Spare& spare : spares_) add(spare);
  writes_tally_.set(bytes, kGaugeStep);
}

void FileStore::report_indexes() {
  uint64_t bytes = 0;
  for (const auto& segment : state_.segments) {
    bytes += sizeof(Segment) + 2 * kAroundObject;
    for (const auto& [id, index] : segment->live_parts) bytes += index->bytes() + 4 * kAroundObject;
  }
  for (const auto& [id, stream] : state_.streams) {
    bytes += sizeof(Stream) + stream->settings.config.size() + stream->removals.bytes() +
             8 * kAroundObject;
  }
  indexes_tally_.set(bytes, kGaugeStep);
  report_parts();
}

}  // namespace pipit::js::store
