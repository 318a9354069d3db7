#include "server/mqtt/memory_queues.h"

#include <algorithm>
#include <utility>

#include "server/mqtt/own_copy.h"
#include "transport/loop.h"

namespace pipit::mqtt {

void MemoryQueues::create(const std::string& name) {
  const std::lock_guard lock(mutex_);
  queues_.try_emplace(name);
}

void MemoryQueues::drop(const std::string& name) {
  const std::lock_guard lock(mutex_);
  queues_.erase(name);
}

QueueStats MemoryQueues::look(const std::vector<std::string>& names) const {
  const std::lock_guard lock(mutex_);
  QueueStats look;
  look.last_seq = last_seq_;
  for (const std::string& name : names) {
    const auto found = queues_.find(name);
    if (found == queues_.end()) continue;
    QueueState& state = look.queues.emplace_back();
    state.name = name;
    state.delivered_seq = last_seq_;
    for (const Queued& message : found->second.messages) {
      if (!message.was_taken) break;
      state.unacknowledged.push_back({message.seq, 0});
    }
  }
  return look;
}

bool MemoryQueues::push(Queue& queue, const Queued& message, const Limits& limits) {
  const bool had_dropped = queue.has_dropped;
  queue.messages.push_back(message);
  queue.bytes += message.held->slab.capacity();
  while (queue.messages.size() > 1 &&
         (queue.messages.size() > limits.messages || queue.bytes > limits.bytes)) {
    queue.bytes -= queue.messages.front().held->slab.capacity();
    queue.messages.pop_front();
    queue.has_dropped = true;
    dropped_.fetch_add(1, std::memory_order_relaxed);
  }
  if (queue.wake) std::exchange(queue.wake, nullptr)();
  return queue.has_dropped && !had_dropped;
}

std::vector<std::string> MemoryQueues::add(std::string_view subject, std::string_view headers,
                                           std::string_view payload, const Limits& limits,
                                           Mailbox& mailbox) {
  std::vector<std::string> overflowing;
  const std::lock_guard lock(mutex_);
  Queued message{++last_seq_, nullptr, net::Loop::unix_ns()};
  patterns_.find(subject, [&](const std::string& name) {
    const auto found = queues_.find(name);
    if (found == queues_.end()) return;
    Queue& queue = found->second;
    if (!queue.messages.empty() && queue.messages.back().seq == message.seq) return;
    if (message.held == nullptr) {
      message.held = std::make_shared<HeldMessage>(own_copy(subject, {}, headers, payload));
      mailbox.publish();
    }
    if (push(queue, message, limits)) overflowing.push_back(name);
  });
  return overflowing;
}

std::vector<MemoryQueues::Queued> MemoryQueues::take(const std::string& name, uint64_t after_seq,
                                                     size_t most, std::function<void()> wake) {
  std::vector<Queued> taken;
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  if (found == queues_.end()) return taken;
  std::deque<Queued>& messages = found->second.messages;
  for (auto at = std::ranges::upper_bound(messages, after_seq, {}, &Queued::seq);
       at != messages.end() && taken.size() < most; ++at) {
    taken.push_back(*at);
    at->was_taken = true;
  }
  if (taken.size() < most) found->second.wake = std::move(wake);
  return taken;
}

bool MemoryQueues::has_after(const std::string& name, uint64_t seq) const {
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  return found != queues_.end() && !found->second.messages.empty() &&
         found->second.messages.back().seq > seq;
}

void MemoryQueues::acknowledge(const std::string& name, uint64_t seq) {
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  if (found == queues_.end()) return;
  Queue& queue = found->second;
  const auto at = std::ranges::lower_bound(queue.messages, seq, {}, &Queued::seq);
  if (at == queue.messages.end() || at->seq != seq) return;
  queue.bytes -= at->held->slab.capacity();
  queue.messages.erase(at);
}

}  // namespace pipit::mqtt
