// How a reactor keeps from waiting for the indexes of a FileStore: its lookups give up where they would read the disk, and
// another thread then reads what they need into the caches.
#include <algorithm>
#include <cstdint>
#include <mutex>
#include <string_view>
#include <vector>

#include "jetstream/store/file_store.h"
#include "jetstream/store/refusals.h"
#include "protocol/to_size.h"

namespace pipit::js::store {

Result<uint64_t> FileStore::find_last_match_now(StreamId id, const SubjectFilter& filter) {
  if (filter.literal.empty()) {
    auto last = find_last_match_near(id, filter, Patience::now);
    if (!last && last.error().code == Errc::io) return too_slow();
    return last;
  }
  const std::lock_guard lock(mutex_);
  auto stream = stream_of(id);
  if (!stream) return stream.take_error();
  const auto last = state_.nth_newest(*stream.value(), filter.literal, ~uint64_t{0}, 1,
                                      View::under_way, Patience::now);
  if (!last) return too_slow();
  return last.value() ? last.value()->index.seq : uint64_t{0};
}

Result<uint64_t> FileStore::find_id_now(StreamId id, std::string_view message_id,
                                        int64_t since_ns) {
  auto seq = look_up_id(id, message_id, since_ns, Patience::now);
  if (!seq && needs_patience(seq.error())) return too_slow();
  return seq;
}

Result<std::vector<Due>> FileStore::due_now(StreamId id, int64_t now_ns, size_t limit) {
  const std::lock_guard lock(mutex_);
  auto stream = stream_of(id);
  if (!stream) return stream.take_error();
  auto due = state_.due(*stream.value(), now_ns, limit, Patience::now);
  if (!due) return too_slow();
  return due;
}

void FileStore::prefetch(StreamId id, std::string_view subject, uint64_t bytes) {
  constexpr uint64_t kOldestMost = 4096;
  const auto limits = settings(id);
  if (!limits) return;
  std::vector<IndexEntry> found;
  const auto read = [&](SequenceRange range, uint64_t most) {
    found.clear();
    (void)search(id, {}, range, to_size(most), found).ok();
  };
  if (limits.value().max_bytes > 0 || limits.value().max_msgs > 0)
    read({0, ~uint64_t{0}}, std::min(bytes / counted_bytes(1, 0, 0) + 2, kOldestMost));
  const int64_t most = limits.value().max_msgs_per_subject;
  if (most <= 0) return;
  const auto replaced =
      newest(id, subject, ~uint64_t{0}, View::under_way, static_cast<uint64_t>(most));
  // Its removal looks it up by its sequence.
  if (replaced && replaced.value() != 0) read({replaced.value(), replaced.value()}, 1);
}

}  // namespace pipit::js::store
