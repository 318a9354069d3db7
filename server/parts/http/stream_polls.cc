#include "server/parts/http/stream_polls.h"

#include <algorithm>
#include <utility>

#include "server/broker/reactor.h"

namespace pipit::http_api {

StreamPolls::Member StreamPolls::join(Reactor& reactor, const std::string& key, Reader& reader) {
  reactor_ = &reactor;
  if (groups_.empty()) reactor.timers().arm(timer_, reactor.after(kEveryNs));
  const auto group = groups_.try_emplace(key).first;
  std::list<Reader*>& readers = group->second.readers;
  return {group, readers.insert(readers.end(), &reader)};
}

void StreamPolls::leave(const Member& member) {
  member.group->second.readers.erase(member.reader);
  if (member.group->second.readers.empty()) groups_.erase(member.group);
  if (groups_.empty()) reactor_->timers().cancel(timer_);
}

void StreamPolls::answered(const Member& member, int64_t found_ns) {
  Group& group = member.group->second;
  const int64_t taken_ns = reactor_->now_ns() - group.asked_ns;
  group.due_ns = group.asked_ns + std::min(taken_ns * kRestFactor, kLongestRestNs);
  if (found_ns == 0 || std::exchange(group.found_ns, found_ns) == found_ns) return;
  for (Reader* const reader : group.readers) reader->wake();
}

void StreamPolls::poll(Group& group) {
  const int64_t now_ns = reactor_->now_ns();
  if (now_ns < group.due_ns) return;
  std::list<Reader*>& readers = group.readers;
  for (size_t tries = readers.size(); tries > 0; --tries) {
    readers.splice(readers.end(), readers, readers.begin());
    if (!readers.back()->poll()) continue;
    group.asked_ns = now_ns;
    group.due_ns = now_ns + kAnswerNs;
    return;
  }
}

void StreamPolls::on_timer() {
  auto group = groups_.upper_bound(polled_);
  for (size_t left = std::min(groups_.size(), kGroupsAtOnce); left > 0; --left, ++group) {
    if (group == groups_.end()) group = groups_.begin();
    poll(group->second);
    if (left == 1) polled_ = group->first;
  }
  reactor_->timers().arm(timer_, reactor_->after(kEveryNs));
}

}  // namespace pipit::http_api
