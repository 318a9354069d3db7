// Counts the messages that a filter takes: of a few messages by a look at each, and of a long stream by what has changed
// since the last count.
#include <algorithm>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "jetstream/store/file_snapshot.h"
#include "jetstream/store/file_store.h"
#include "jetstream/store/refusals.h"

namespace pipit::js::store {
namespace {

constexpr uint64_t kFewMessages = 4096;
constexpr uint64_t kAtOnceMessages = 1024;  // for Patience::now
constexpr uint64_t kStepsUnderLock = 1024;

bool is_taken(const SubjectFilter& filter, std::string_view subject) {
  if (!filter.literal.empty()) return subject == filter.literal;
  if (filter.prefix_is_all) return subject.starts_with(filter.prefix);
  return !filter.matches || filter.matches(subject);
}

// True if it is cheaper to look at each message of `range` than to look up the subjects of the filter.
bool is_short(const SubjectFilter& filter, SequenceRange range) {
  if (!filter.matches) return false;
  if (range.last < range.first) return true;
  const uint64_t most = filter.subjects.empty()
                            ? kFewMessages
                            : std::min<uint64_t>(kFewMessages, 2 * filter.subjects.size());
  return range.last - range.first < most;
}

}  // namespace

Result<std::optional<int64_t>> FileSnapshot::count_change(
    const SubjectFilter& filter, SequenceRange range,
    std::span<const Replacements::One> replaced) const {
  int64_t change = 0;
  auto next = replaced.begin();
  uint64_t looked = 0;
  for (auto held = part_at(range.first);
       held != parts_.end() && held->part.first_seq <= range.last && range.first <= range.last;
       ++held) {
    const Part& part = held->part;
    auto index = this->index(part);
    if (!index) return index.take_error();
    std::unique_lock lock(store_.mutex_, std::defer_lock);
    if (part.live_index) lock.lock();
    auto number = index.value()->lower_bound(range.first);
    if (!number) return number.take_error();
    for (uint32_t at = number.value(); at < index.value()->size(); ++at) {
      auto entry = index.value()->entry(at);
      if (!entry) return entry.take_error();
      const uint64_t seq = entry.value().seq;
      if (seq > range.last) break;
      const bool replaces = next != replaced.end() && next->by == seq;
      const bool there = !part.is_gone(seq, View::committed);
      if (replaces) ++next;
      if (there != replaces && entry.value().subject != kNone) {
        auto row = index.value()->row(entry.value().subject);
        if (!row) return row.take_error();
        auto text = index.value()->text(row.value());
        if (!text) return text.take_error();
        if (is_taken(filter, text.value())) change += there ? 1 : -1;
      }
      if (++looked % kStepsUnderLock == 0 && lock.owns_lock()) store_.mutex_.give_way();
    }
  }
  if (next != replaced.end()) return std::optional<int64_t>();  // that part has left the stream
  return std::optional(change);
}

bool FileSnapshot::is_live() const {
  return std::ranges::all_of(parts_,
                             [](const Held& held) { return held.part.live_index != nullptr; });
}

Result<Counted> FileStore::count(StreamId id, const SubjectFilter& filter, uint64_t from) {
  return count_again(id, filter, from, {}, Patience::wait);
}

Result<Counted> FileStore::count_again(StreamId id, const SubjectFilter& filter, uint64_t from,
                                       const Counted& before, Patience patience) {
  std::optional<FileSnapshot> snapshot;
  std::optional<std::vector<Replacements::One>> replaced;
  Counted now;
  now.from = from;
  bool few = false;
  {
    const std::lock_guard lock(mutex_);
    auto found = stream_of(id);
    if (!found) return found.take_error();
    Stream& stream = *found.value();
    now.removals = stream.removals;
    now.through = std::min(stream.committed_seq, stream.last_seq);
    const bool goes_on = before.through > 0 && before.from <= from && from <= before.through + 1 &&
                         before.through <= now.through && before.removals == now.removals;
    const uint64_t most = patience == Patience::now ? kAtOnceMessages : kFewMessages;
    const bool is_near = now.through < from || now.through - from < most;
    few = is_near && is_short(filter, {from, now.through});
    if (!few && goes_on && now.through - before.through <= most && from - before.from <= most)
      replaced = stream.replacements.find(before.from, before.through, now.through);
    if (filter.matches) stream.replacements.begin(stream.last_seq);
    if (patience == Patience::now && !replaced) {
      if (!is_near) return too_slow();
      few = true;
    }
    const uint64_t moved = from > before.from ? before.from : before.through + 1;
    snapshot.emplace(*this, stream, replaced ? moved : from);
  }
  if (patience == Patience::now && !snapshot->is_live()) return too_slow();
  if (few) {
    auto taken = snapshot->count_change(filter, {from, now.through}, {});
    if (!taken) return taken.take_error();
    now.messages = static_cast<uint64_t>(taken.value().value_or(0));
    return now;
  }
  if (replaced) {
    auto since = snapshot->count_change(filter, {before.through + 1, now.through}, *replaced);
    if (!since) return since.take_error();
    // Messages in front of `from` do not count any more.
    Result<std::optional<int64_t>> passed = std::optional<int64_t>(0);
    if (from > before.from) passed = snapshot->count_change(filter, {before.from, from - 1}, {});
    if (!passed) return passed.take_error();
    if (since.value() && passed.value()) {
      now.messages = before.messages + static_cast<uint64_t>(*since.value() - *passed.value());
      return now;
    }
    return count_again(id, filter, from, {}, patience);
  }
  auto messages = snapshot->count(filter, from);
  if (!messages) return messages.take_error();
  now.messages = messages.value();
  return now;
}

}  // namespace pipit::js::store
