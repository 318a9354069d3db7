#include "server/parts/mqtt/message_order.h"

#include <iterator>

#include "transport/loop.h"

namespace pipit::mqtt {
namespace {

// If more messages are expected and none is held, they become a backlog, which needs no memory.
constexpr size_t kMaxExpected = 4096;

}  // namespace

size_t MessageOrder::weight(const Entry& entry) {
  constexpr size_t kNodeBytes = 80;
  return kNodeBytes + (entry.held == nullptr ? 0 : entry.held->weight());
}

MessageOrder::Released MessageOrder::in_order(Taken& taken) {
  Released released;
  released.reserve(taken.size());
  for (auto& [position, message] : std::exchange(taken, {})) released.push_back(std::move(message));
  return released;
}

bool MessageOrder::has(Sender sender) const {
  const auto first = entries_.lower_bound({sender, 0});
  return first != entries_.end() && first->first.first == sender;
}

void MessageOrder::add(Sender sender, Entry entry) {
  bytes_ += weight(entry);
  expected_ += entry.held == nullptr;
  entries_.emplace(std::pair(sender, ++position_), std::move(entry));
}

MessageOrder::Entries::iterator MessageOrder::remove(Entries::iterator entry, Taken& taken) {
  bytes_ -= weight(entry->second);
  if (entry->second.held == nullptr)
    --expected_;
  else
    taken.emplace(entry->first.second, std::move(*entry->second.held));
  return entries_.erase(entry);
}

void MessageOrder::begin_backlog(int64_t unix_ns) {
  backlog_ = ++position_;
  backlog_ns_ = unix_ns;
}

void MessageOrder::expect(Sender sender, uint64_t key) {
  if (expected_ < kMaxExpected || expected_ < entries_.size()) return add(sender, {key, nullptr});
  entries_.clear();
  expected_ = bytes_ = 0;
  begin_backlog(net::Loop::unix_ns());
}

bool MessageOrder::holds(Sender sender) const {
  return has(kNoSender) || (sender != kNoSender && (backlog_ != 0 || has(sender)));
}

void MessageOrder::hold(DueMessage message) {
  const Sender sender = message.sender;
  add(sender, {0, std::make_unique<DueMessage>(std::move(message))});
}

MessageOrder::Arrival MessageOrder::arrive(Sender sender, uint64_t key, int64_t stored_ns) {
  // A message of the backlog may have the same content as one that is expected.
  if (sender == kNoSender || (backlog_ != 0 && stored_ns < backlog_ns_))
    return arrive_unexpected(stored_ns);
  const auto is_own = [&](Entries::iterator at) {
    return at != entries_.end() && at->first.first == sender;
  };
  auto found = entries_.lower_bound({sender, 0});
  while (is_own(found) && (found->second.held != nullptr || found->second.key != key)) ++found;
  if (!is_own(found)) return arrive_unexpected(stored_ns);
  const uint64_t position = found->first.second;

  // Earlier messages of this sender that are still expected were lost.
  Taken taken;
  for (auto at = entries_.lower_bound({sender, 0}); is_own(at) && at->first.second <= position;)
    at = remove(at, taken);
  const auto later_retained = entries_.lower_bound({kNoSender, position});
  const bool follows_retained = later_retained != entries_.begin();
  if (follows_retained) take_until(std::prev(later_retained)->first.second, taken);
  Arrival arrival{in_order(taken), {}};

  if (follows_retained || expected_ == 0)
    take_free(taken);
  else if (!holds_all())
    for (auto at = entries_.lower_bound({sender, 0}); is_own(at) && at->second.held != nullptr;)
      at = remove(at, taken);
  arrival.after = in_order(taken);
  return arrival;
}

// The message has no position, so its time says which retained messages may be older.
MessageOrder::Arrival MessageOrder::arrive_unexpected(int64_t stored_ns) {
  Taken taken;
  for (auto at = entries_.begin(); at != entries_.end() && at->first.first == kNoSender &&
                                   at->second.held->subscribed_ns <= stored_ns;)
    at = remove(at, taken);
  if (taken.empty()) return {};
  Arrival arrival{in_order(taken), {}};
  if (!holds_all()) take_free(taken);
  arrival.after = in_order(taken);
  return arrival;
}

MessageOrder::Released MessageOrder::release_until(uint64_t position) {
  Taken taken;
  take_until(position, taken);
  take_free(taken);
  return in_order(taken);
}

void MessageOrder::take_until(uint64_t position, Taken& taken) {
  if (backlog_ <= position) backlog_ = 0;
  for (auto at = entries_.begin(); at != entries_.end();)
    at = at->first.second <= position ? remove(at, taken) : std::next(at);
}

// Removes the held messages that no longer have to wait.
void MessageOrder::take_free(Taken& taken) {
  if (expected_ == 0 ? backlog_ != 0 : holds_all()) return;
  for (auto at = entries_.begin(); at != entries_.end();)
    at = at->second.held != nullptr ? remove(at, taken)
                                    : entries_.upper_bound({at->first.first, UINT64_MAX});
}

}  // namespace pipit::mqtt
