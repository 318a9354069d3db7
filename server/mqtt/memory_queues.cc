#include "server/mqtt/memory_queues.h"

#include <algorithm>
#include <utility>

#include "protocol/to_size.h"
#include "server/mqtt/own_copy.h"
#include "transport/loop.h"

namespace pipit::mqtt {
namespace {

// What a message takes in each queue that has it, with the deque's own tables.
constexpr size_t kPlaceBytes = sizeof(void*) + 1;

}  // namespace

size_t MemoryQueues::Stored::weight() const { return sizeof(Stored) + weight_of(held); }

size_t MemoryQueues::Queue::weight() const {
  return bytes + messages.size() * (sizeof(Stored) + kSlabOverhead);
}

MemoryQueues::~MemoryQueues() {
  for (auto& [name, queue] : queues_) clear(queue);
}

void MemoryQueues::erase(Queue& queue, const std::deque<Stored*>::iterator& message) {
  Stored* const stored = *message;
  queue.bytes -= stored->held.slab.capacity();
  queue.messages.erase(message);
  charge_.add(-static_cast<int64_t>(kPlaceBytes));
  if (--stored->queues > 0) return;
  charge_.add(-static_cast<int64_t>(stored->weight()));
  delete stored;
}

void MemoryQueues::clear(Queue& queue) {
  while (!queue.messages.empty()) erase(queue, queue.messages.begin());
}

void MemoryQueues::drop_oldest(NamedQueue& queue, Overflowing& overflowing) {
  erase(queue.second, queue.second.messages.begin());
  dropped_.fetch_add(1, std::memory_order_relaxed);
  if (!std::exchange(queue.second.has_dropped, true)) overflowing.push_back(queue.first);
}

void MemoryQueues::create(const std::string& name) {
  const std::lock_guard lock(mutex_);
  queues_.try_emplace(name);
}

void MemoryQueues::drop(const std::string& name) {
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  if (found == queues_.end()) return;
  clear(found->second);
  queues_.erase(found);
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
    for (const Stored* const message : found->second.messages) {
      if (message->seq > found->second.taken_seq) break;
      state.unacknowledged.push_back({message->seq, 0});
    }
  }
  return look;
}

MemoryQueues::Overflowing MemoryQueues::add(std::string_view subject, std::string_view headers,
                                            std::string_view payload, const Limits& limits,
                                            Mailbox& mailbox) {
  Overflowing overflowing;
  const std::lock_guard lock(mutex_);
  ++last_seq_;
  Stored* message = nullptr;
  patterns_.find(subject, [&](const std::string& name) {
    const auto found = queues_.find(name);
    if (found == queues_.end()) return;
    Queue& queue = found->second;
    if (!queue.messages.empty() && queue.messages.back() == message) return;
    if (message == nullptr) {
      message =
          new Stored{last_seq_, own_copy(subject, {}, headers, payload), net::Loop::unix_ns()};
      charge_.add(static_cast<int64_t>(message->weight()));
      mailbox.publish();
    }
    ++message->queues;
    queue.messages.push_back(message);
    queue.bytes += message->held.slab.capacity();
    charge_.add(kPlaceBytes);
    while (queue.messages.size() > 1 &&
           (queue.messages.size() > limits.messages || queue.bytes > limits.bytes))
      drop_oldest(*found, overflowing);
    if (queue.wake) std::exchange(queue.wake, nullptr)();
  });
  return overflowing;
}

int64_t MemoryQueues::bytes() const {
  const std::lock_guard lock(mutex_);
  return charge_.bytes();
}

// Queues share messages, so what a drop frees is not known before. Each round cuts all queues to a lower length.
MemoryQueues::Overflowing MemoryQueues::shorten(int64_t wanted) {
  constexpr size_t kCutOfARound = 16;
  Overflowing overflowing;
  const std::lock_guard lock(mutex_);
  const int64_t most = std::max<int64_t>(charge_.bytes() - wanted, 0);
  // A client that reads must not lose one large message because thousands of absent clients have a few small ones each.
  size_t allowance = to_size(charge_.share().most() / 4);
  const auto length_of = [&allowance](const Queue& queue) {
    return queue.weight() - std::min(queue.weight(), queue.is_read ? allowance : 0);
  };
  while (charge_.bytes() > most) {
    size_t longest = 0;
    for (const auto& [name, queue] : queues_) longest = std::max(longest, length_of(queue));
    if (longest == 0 && allowance == 0) break;
    if (longest == 0) {
      allowance = 0;
      continue;
    }
    const size_t cut = longest - longest / kCutOfARound - 1;
    for (NamedQueue& queue : queues_)
      while (length_of(queue.second) > cut && charge_.bytes() > most)
        drop_oldest(queue, overflowing);
  }
  return overflowing;
}

std::vector<MemoryQueues::Queued> MemoryQueues::take(const std::string& name, uint64_t after_seq,
                                                     size_t most, size_t bytes,
                                                     std::function<void()> wake) {
  std::vector<Queued> taken;
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  if (found == queues_.end()) return taken;
  Queue& queue = found->second;
  queue.is_read = true;
  auto at = std::ranges::upper_bound(queue.messages, after_seq, {}, seq_of);
  for (; at != queue.messages.end() && taken.size() < most && bytes > 0; ++at) {
    const Stored& message = **at;
    bytes -= std::min(bytes, message.weight());
    taken.push_back({message.seq,
                     {message.held.message, message.held.slab.share()},
                     message.stored_ns,
                     message.seq <= queue.taken_seq});
    queue.taken_seq = std::max(queue.taken_seq, message.seq);
  }
  if (at == queue.messages.end()) queue.wake = std::move(wake);
  return taken;
}

void MemoryQueues::leave(const std::string& name) {
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  if (found == queues_.end()) return;
  found->second.is_read = false;
  found->second.wake = nullptr;
}

bool MemoryQueues::has_after(const std::string& name, uint64_t seq) const {
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  return found != queues_.end() && !found->second.messages.empty() &&
         found->second.messages.back()->seq > seq;
}

void MemoryQueues::acknowledge(const std::string& name, uint64_t seq) {
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  if (found == queues_.end()) return;
  Queue& queue = found->second;
  const auto at = std::ranges::lower_bound(queue.messages, seq, {}, seq_of);
  if (at != queue.messages.end() && (*at)->seq == seq) erase(queue, at);
}

}  // namespace pipit::mqtt
