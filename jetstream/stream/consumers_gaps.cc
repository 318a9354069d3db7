// This part of Consumers follows deletions: those by clients, and those in the middle of the stream, which it has to search for
// among the messages that consumers remember.
#include <algorithm>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/stream/consumers.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"
#include "protocol/subject.h"

namespace pipit::js {
namespace {

constexpr size_t kSearchedAtOnce = 8192;
constexpr int64_t kSearchRestNs = 10'000'000;

bool takes_only(const ConsumerFilter& filter, std::string_view pattern) {
  return !filter.takes_all() && !filter.is_narrowed() &&
         std::ranges::all_of(filter.patterns(), [pattern](const std::string& each) {
           return proto::is_subset(each, pattern);
         });
}

}  // namespace

void Consumers::purged(uint64_t below, std::string_view pattern, uint64_t matching_below) {
  recent_.forget();
  for (const auto& [name, consumer] : all_) {
    rouse(*consumer);
    const bool moves = matching_below > below && takes_only(consumer->setup().filter(), pattern);
    consumer->purged(moves ? matching_below : below);
  }
}

void Consumers::after_clean_up(std::function<void()> then) {
  if (stream_.delivers_soon()) stream_.deliver();
  if (far_reads_ == 0) return then();
  // The reader keeps the order of its readings, so the results of clean_up() arrive first.
  shard_.reader().read(shard_.home(), [then = std::move(then)] { return then; });
}

// Deletions before the stream's first message need no search.
void Consumers::want_gaps() {
  const auto state = stream().store->committed(stream().id);
  if (!state || state.value().gapless_from <= state.value().first_seq) return;
  gaps_.wanted = true;
  if (!gaps_.next_at && !gaps_.began_at) gaps_.next_at = now();
}

void Consumers::look_for_gaps() {
  gaps_.next_at = {};
  if (gaps_.from == 0) {
    if (!std::exchange(gaps_.wanted, false)) return;
    gaps_.from = 1;
  }
  uint64_t from = 0;
  for (Consumer* const each : remembering_)
    if (const uint64_t next = each->next_counted(gaps_.from); next != 0)
      from = from == 0 ? next : std::min(from, next);
  gaps_.from = from;
  if (from == 0) {
    if (gaps_.wanted) gaps_.next_at = now() + kSearchRestNs;
    return;
  }
  gaps_.began_at = now();
  shard_.reader().read(shard_.home(), [&shard = shard_, stream = stream_.setup_ref(), from] {
    std::vector<uint64_t> there;
    uint64_t through = 0;  // 0: the search has failed
    const auto state = stream->store->committed(stream->id);
    if (auto listed = stream->store->list(stream->id, {}, from, kSearchedAtOnce); state && listed) {
      there = std::move(listed).value();
      through = there.size() < kSearchedAtOnce ? state.value().last_seq : there.back();
    }
    return [&shard, stream, from, through, there = std::move(there)] {
      if (Stream* const same = shard.find_same(*stream))
        same->consumers().found_gaps(from, through, there);
    };
  });
}

void Consumers::found_gaps(uint64_t from, uint64_t through, const std::vector<uint64_t>& there) {
  constexpr int64_t kRestTimes = 20;  // leaves most of the time for other work
  const Instant now = this->now();
  gaps_.next_at = now + kRestTimes * (now - std::exchange(gaps_.began_at, {})) + 1;
  gaps_.from = through < from ? 0 : through + 1;
  shard_.deliver_soon(stream_);
  if (through < from) return;  // it failed; the next deletion repeats the search
  std::vector<store::SequenceRange> gaps;
  uint64_t next = from;
  for (const uint64_t seq : there) {
    if (seq > next) gaps.push_back({next, seq - 1});
    next = seq + 1;
  }
  if (next <= through) gaps.push_back({next, through});
  for (Consumer* const each : remembering_)
    if (each->forget(gaps)) wake(*each);
}

}  // namespace pipit::js
