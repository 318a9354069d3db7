#include "server/client/call_queue.h"

#include <utility>

#include "server/buffers/outbound.h"

namespace pipit {
namespace {

constexpr uint64_t kBudgetStep = 32 * 1024;

}  // namespace

CallQueue::~CallQueue() {
  move_budget(sent_bytes_.load(std::memory_order_relaxed), done_bytes_);
  delete queue_.load(std::memory_order_acquire);
}

void CallQueue::move_budget(uint64_t from, uint64_t to) {
  if (budget_ == nullptr || from / kBudgetStep == to / kBudgetStep) return;
  budget_->used.fetch_add(
      static_cast<int64_t>((to / kBudgetStep - from / kBudgetStep) * kBudgetStep),
      std::memory_order_relaxed);
}

// An empty queue accepts a call of any size.
bool CallQueue::fits(uint64_t waiting, size_t size, size_t beyond) const {
  if (waiting == 0) return true;
  if (waiting + size > limits_.max_pending + beyond) return false;
  // The first kBudgetStep bytes are always allowed, so that other clients' full queues do not block this one.
  return budget_ == nullptr || waiting + size <= kBudgetStep ||
         budget_->used.load(std::memory_order_relaxed) + static_cast<int64_t>(size) <=
             budget_->most + static_cast<int64_t>(beyond);
}

// Reading taken_bytes_ pulls its cache line away from the reactor, so this uses a cached value
// until the queue looks full.
bool CallQueue::can_add(size_t size, size_t beyond) {
  const uint64_t sent = sent_bytes_.load(std::memory_order_relaxed);
  if (fits(sent - taken_seen_, size, beyond)) return true;
  taken_seen_ = taken_bytes();
  return fits(sent - taken_seen_, size, beyond);
}

bool CallQueue::has_room(size_t size) const {
  return fits(bytes(), size + sizeof(Command) + sizeof(Command::Other), 0);
}

void CallQueue::push(Command&& command) {
  Queue* queue = queue_.load(std::memory_order_relaxed);
  if (queue == nullptr) {
    queue = new Queue;
    queue_.store(queue, std::memory_order_release);
  }
  const uint64_t sent = sent_bytes_.load(std::memory_order_relaxed);
  move_budget(sent, sent + command.size);
  sent_bytes_.store(sent + command.size, std::memory_order_relaxed);
  queue->push(std::move(command));
  queue->publish();
}

CallQueue::Put CallQueue::put(const Outgoing& out, std::unique_ptr<Command::Other>& other,
                              size_t beyond) {
  const size_t size = own_size(other.get()) + out.subject.size() + out.reply.size() + out.size();
  // A small payload is copied and released at once. Releasing calls the program, so it must happen
  // outside the mutex.
  const bool copied = out.owned != nullptr && out.bytes.size() <= kInlinePayloadMax;
  Outgoing taken = out;
  if (copied) taken.owned = nullptr;
  std::unique_lock lock(mutex_);
  if (sealed_) return Put::over;
  if (!can_add(size, beyond)) return Put::full;
  Composed composed = compose(taken, area_, true);
  Command command;
  command.message = composed.message;
  command.size = size;
  command.other = std::move(other);
  if (composed.own) {
    command.slab = std::move(composed.own);
  } else if (shown_ != area_.slab().bytes()) {
    shown_ = area_.slab().bytes();
    command.slab = area_.slab().share();
    command.texts = true;
  }
  push(std::move(command));
  lock.unlock();
  if (copied) out.owned->reset();
  return Put::done;
}

CallQueue::Put CallQueue::put(std::unique_ptr<Command::Other>& other, size_t size, size_t beyond) {
  size += own_size(other.get());
  const std::lock_guard lock(mutex_);
  if (sealed_) return Put::over;
  if (!can_add(size, beyond)) return Put::full;
  Command command;
  command.size = size;
  command.other = std::move(other);
  push(std::move(command));
  return Put::done;
}

uint64_t CallQueue::count() {
  Queue* const queue = queue_.load(std::memory_order_acquire);
  return queue == nullptr ? 0 : queue->available();
}

Command* CallQueue::front() {
  Queue* const queue = queue_.load(std::memory_order_acquire);
  Command* const command = queue == nullptr ? nullptr : queue->front();
  if (command != nullptr && command->texts) {
    texts_ = std::move(command->slab);
    command->texts = false;
  }
  return command;
}

void CallQueue::pop() {
  Queue* const queue = queue_.load(std::memory_order_relaxed);
  Command* const oldest = queue == nullptr ? nullptr : queue->front();
  PIPIT_ASSERT(oldest != nullptr);
  // These are destroyed only once the queue is consistent again, because a callback's destructor or
  // a payload's release may use this client.
  std::unique_ptr<Command::Other> other;
  net::SlabRef slab;
  if (oldest->other != nullptr) other = std::move(oldest->other);
  if (oldest->slab) slab = std::move(oldest->slab);
  move_budget(done_bytes_ + oldest->size, done_bytes_);
  done_bytes_ += oldest->size;
  queue->pop_emptied();
  taken_bytes_.store(done_bytes_, std::memory_order_release);
}

void CallQueue::shut() {
  const std::lock_guard lock(mutex_);
  sealed_ = true;
}

std::vector<RequestOrder> CallQueue::seal() {
  shut();
  std::vector<RequestOrder> requests;
  for (Command* command; (command = front()) != nullptr; pop())
    if (command->other != nullptr && command->other->request.has_value())
      requests.push_back(std::move(*command->other->request));
  return requests;
}

}  // namespace pipit
