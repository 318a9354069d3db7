#include "jetstream/stream/turn_queue.h"

#include <algorithm>
#include <utility>

namespace pipit::js {
namespace {

// A new, idle or stalled consumer may deliver this much before it queues behind the busy ones.
constexpr uint64_t kMaxCreditBytes = uint64_t{1} << 20;

bool is_among(const std::vector<Bottleneck>& list, Bottleneck wanted) {
  return std::ranges::find(list, wanted) != list.end();
}

}  // namespace

void TurnQueue::requeue(Consumers* owner, Consumer* consumer) {
  if (met_.empty() && !entries_.contains(consumer)) return;
  Entry& entry = entries_[consumer];
  const bool keeps_place = turn_bytes_ == 0 && !entry.awaited.empty();
  leave_lines(entry);
  if (!keeps_place) {
    entry.position = std::max(entry.position, clock_ - std::min(clock_, kMaxCreditBytes));
    // Every delivery advances the clock a little. Otherwise a series of new consumers could starve the others.
    if (turn_bytes_ != 0)
      clock_ = std::max(entry.position, clock_ + 1 + turn_bytes_ / 4 / (lines_.size() + 1));
    entry.position += turn_bytes_;
    entry.arrival = ++arrivals_;
  }
  entry.owner = owner;
  entry.awaited = std::exchange(met_, {});
  for (const Bottleneck each : entry.awaited)
    lines_.emplace(Place{each, entry.position, entry.arrival}, consumer);
}

void TurnQueue::leave_lines(Entry& entry) {
  for (const Bottleneck each : entry.awaited) lines_.erase({each, entry.position, entry.arrival});
  entry.awaited.clear();
}

void TurnQueue::forget(Consumer* consumer) {
  if (const auto node = entries_.extract(consumer)) leave_lines(node.mapped());
}

void TurnQueue::open(Bottleneck bottleneck) {
  opened_.push_back(bottleneck);
  if (bottleneck != kSharedBottleneck) return;
  for (const Bottleneck each : std::exchange(interrupted_, {})) opened_.push_back(each);
}

void TurnQueue::serve(const std::function<void(Consumers*, Consumer*)>& run) {
  for (const Bottleneck opened : std::exchange(opened_, {}))
    for (;;) {
      const auto first = lines_.lower_bound({opened, 0, 0});
      if (first == lines_.end() || std::get<0>(first->first) != opened) break;
      const Entry& entry = entries_[first->second];
      run(entry.owner, first->second);
      if (is_among(entry.awaited, opened)) break;
      if (!is_among(entry.awaited, kSharedBottleneck)) continue;
      if (!is_among(interrupted_, opened)) interrupted_.push_back(opened);
      break;
    }
}

}  // namespace pipit::js
