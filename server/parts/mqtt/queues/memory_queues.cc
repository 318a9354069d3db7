#include "server/parts/mqtt/queues/memory_queues.h"

#include <algorithm>
#include <utility>

#include "server/parts/mqtt/own_copy.h"
#include "transport/loop.h"

namespace pipit::mqtt {
namespace {

// The memory per message and queue, including the deque's overhead.
constexpr size_t kPlaceBytes = sizeof(void*) + 1;
// Drop several messages at a time, because each pass examines every queue.
constexpr uint64_t kCutAtOnce = 32;  // parts of all
constexpr size_t kBytesInTransit = size_t{64} << 10;

}  // namespace

size_t MemoryQueues::Stored::weight() const { return sizeof(Stored) + weight_of(held); }

size_t MemoryQueues::Queue::weight() const {
  return bytes + messages.size() * (sizeof(Stored) + kSlabOverhead + kPlaceBytes);
}

size_t MemoryQueues::Queue::growth() const { return weight() - std::min(weight(), brought); }

MemoryQueues::MemoryQueues(const QueuePatterns& patterns, std::shared_ptr<MemoryOwner> connected,
                           std::shared_ptr<MemoryOwner> absent)
    : patterns_(patterns),
      connected_(std::move(connected), MemoryKind::mqtt),
      absent_(std::move(absent), MemoryKind::mqtt) {}

MemoryQueues::~MemoryQueues() {
  for (auto& [name, queue] : queues_) clear(queue);
}

void MemoryQueues::count(const Queue& queue, Stored& message) {
  if (message.queues++ > 0) charge_of(message.absent > 0).remove(message.weight());
  if (!queue.reader) ++message.absent;
  charge_of(message.absent > 0).add(message.weight());
  charge_of(!queue.reader).add(kPlaceBytes);
}

void MemoryQueues::uncount(const Queue& queue, Stored& message) {
  charge_of(!queue.reader).remove(kPlaceBytes);
  charge_of(message.absent > 0).remove(message.weight());
  if (!queue.reader) --message.absent;
  if (--message.queues > 0) charge_of(message.absent > 0).add(message.weight());
}

void MemoryQueues::set_reader(Queue& queue, const std::optional<Origin>& reader) {
  const bool moves = queue.reader.has_value() != reader.has_value();
  if (!moves) {
    queue.reader = reader;
    return;
  }
  const uint64_t before = absent_.bytes();
  for (Stored* const message : queue.messages) uncount(queue, *message);
  queue.reader = reader;
  for (Stored* const message : queue.messages) count(queue, *message);
  // Transferring a backlog between owners does not count as growth for either.
  if (reader) {
    queue.brought = queue.weight();
    granted_ -= std::min(granted_, before - absent_.bytes());
  } else {
    granted_ += std::min<uint64_t>(absent_.bytes() - before, queue.brought);
  }
}

void MemoryQueues::erase(Queue& queue, const std::deque<Stored*>::iterator& message) {
  Stored* const stored = *message;
  queue.bytes -= stored->held.slab.capacity();
  queue.messages.erase(message);
  if (queue.messages.empty()) queue.brought = 0;
  uncount(queue, *stored);
  if (stored->queues == 0) delete stored;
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
      mailbox.publish();
    }
    count(queue, *message);
    queue.messages.push_back(message);
    queue.bytes += message->held.slab.capacity();
    while (queue.messages.size() > 1 &&
           (queue.messages.size() > limits.messages || queue.bytes > limits.bytes))
      drop_oldest(*found, overflowing);
    if (queue.wake) std::exchange(queue.wake, nullptr)();
  });
  return overflowing;
}

bool MemoryQueues::empty() const {
  const std::lock_guard lock(mutex_);
  return queues_.empty();
}

size_t MemoryQueues::list(const std::string& name,
                          std::map<uint64_t, const proto::Message*>& messages) const {
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  if (found == queues_.end()) return 0;
  for (const Stored* const message : found->second.messages)
    messages.try_emplace(messages.end(), message->seq, &message->held.message);
  return found->second.messages.size();
}

uint64_t MemoryQueues::first_unsent(const std::string& name) const {
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  if (found == queues_.end()) return UINT64_MAX;
  const Queue& queue = found->second;
  const auto first = std::ranges::upper_bound(queue.messages, queue.taken_seq, {}, seq_of);
  return first == queue.messages.end() ? UINT64_MAX : (*first)->seq;
}

uint64_t MemoryQueues::bytes_of_absent() const {
  const std::lock_guard lock(mutex_);
  return absent_.bytes();
}

MemoryQueues::Shortage MemoryQueues::keep_memory_limit() {
  Shortage shortage;
  if (absent_.owner()->use().limit == 0) return shortage;
  const std::lock_guard lock(mutex_);
  if (!connected_.owner()->may_grow(1)) {
    Queue* longest = nullptr;
    for (auto& [name, queue] : queues_)
      if (queue.reader && (longest == nullptr || queue.growth() > longest->growth()))
        longest = &queue;
    // One or two messages count as in transit, so they never get a client disconnected.
    if (longest != nullptr && longest->messages.size() > 2 &&
        longest->growth() >
            std::max(kBytesInTransit, 2 * (longest->messages.back()->weight() + kPlaceBytes))) {
      shortage.slowest = longest->reader;
      shortage.why_closed = connected_.owner()->refuse(longest->messages.back()->weight());
      set_reader(*longest, {});
    }
  }
  const uint64_t held = absent_.bytes();
  granted_ = absent_.owner()->may_grow(1) ? held : std::min(granted_, held + held / kCutAtOnce);
  if (held <= granted_) return shortage;
  shortage.why_dropped = absent_.owner()->refuse(held - granted_);
  shorten(shortage.overflowing);
  return shortage;
}

// Queues share messages, so the memory that a drop frees is not known in advance. Each round
// truncates all queues to a shorter length.
void MemoryQueues::shorten(Overflowing& overflowing) {
  constexpr size_t kCutOfARound = 16;
  const auto is_enough = [this] {
    const uint64_t held = absent_.bytes(), step = held / kCutAtOnce;
    return held + step <= granted_ || absent_.owner()->may_grow(step + 1);
  };
  const auto length_of = [](const Queue& queue) { return queue.reader ? 0 : queue.weight(); };
  while (!is_enough()) {
    size_t longest = 0;
    for (const auto& [name, queue] : queues_) longest = std::max(longest, length_of(queue));
    const size_t cut = longest - longest / kCutOfARound - 1;
    for (NamedQueue& queue : queues_)
      while (length_of(queue.second) > cut && !is_enough()) drop_oldest(queue, overflowing);
  }
}

std::vector<MemoryQueues::Queued> MemoryQueues::take(const std::string& name, uint64_t after_seq,
                                                     size_t most, size_t bytes,
                                                     const Origin& reader,
                                                     std::function<void()> wake) {
  std::vector<Queued> taken;
  const std::lock_guard lock(mutex_);
  const auto found = queues_.find(name);
  if (found == queues_.end()) return taken;
  Queue& queue = found->second;
  set_reader(queue, reader);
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
  set_reader(found->second, {});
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
