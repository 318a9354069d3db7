// MemoryQueues: the queues of sessions in an account without JetStream. They end with the server. Any thread.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/buffers/held_message.h"
#include "server/mqtt/memory_share.h"
#include "server/mqtt/queue_patterns.h"
#include "server/mqtt/stream_queries.h"
#include "server/threads/mailbox.h"

namespace pipit::mqtt {

class MemoryQueues {
 public:
  struct Queued {
    uint64_t seq = 0;
    HeldMessage held;
    int64_t stored_ns = 0;  // Unix time
    bool was_taken = false;
  };
  // Of each queue. Beyond them its oldest messages are dropped.
  struct Limits {
    size_t messages = 0, bytes = 0;
  };
  // The names of the queues that have dropped a message for the first time.
  using Overflowing = std::vector<std::string>;

  MemoryQueues(const QueuePatterns& patterns, MemoryShare& share)
      : patterns_(patterns), charge_(share) {}
  ~MemoryQueues();

  // Does nothing if the queue exists.
  void create(const std::string& name);
  void drop(const std::string& name);
  QueueStats look(const std::vector<std::string>& names) const;
  // To all queues that take `subject`.
  // `mailbox`: of the caller. The live copies in it become visible in the same step, because subscribers rely on both.
  Overflowing add(std::string_view subject, std::string_view headers, std::string_view payload,
                  const Limits& limits, Mailbox& mailbox);
  // The next messages behind `after_seq`. The last one may exceed `bytes`. If none is left, add() calls `wake` once, with a lock held.
  std::vector<Queued> take(const std::string& name, uint64_t after_seq, size_t most, size_t bytes,
                           std::function<void()> wake);
  // The client that has called take() is gone.
  void leave(const std::string& name);
  bool has_after(const std::string& name, uint64_t seq) const;
  void acknowledge(const std::string& name, uint64_t seq);

  // The memory of all its messages.
  int64_t bytes() const;
  // Drops the oldest messages of the longest queues, until `wanted` bytes are free or all queues are empty.
  Overflowing shorten(int64_t wanted);
  uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  // A broadcast is in thousands of queues, so each has only a pointer. The last queue that forgets it deletes it.
  struct Stored {
    uint64_t seq;
    HeldMessage held;
    int64_t stored_ns;
    size_t queues = 0;
    size_t weight() const;
  };
  struct Queue {
    std::deque<Stored*> messages;
    size_t bytes = 0;  // of their slabs
    uint64_t taken_seq = 0;
    std::function<void()> wake;
    bool is_read = false, has_dropped = false;
    size_t weight() const;
  };
  using NamedQueue = std::pair<const std::string, Queue>;
  static uint64_t seq_of(const Stored* message) { return message->seq; }
  void erase(Queue& queue, const std::deque<Stored*>::iterator& message);
  void clear(Queue& queue);
  void drop_oldest(NamedQueue& queue, Overflowing& overflowing);

  const QueuePatterns& patterns_;
  mutable std::mutex mutex_;  // of what follows
  std::unordered_map<std::string, Queue> queues_;
  MemoryShare::Charge charge_;
  uint64_t last_seq_ = 0;
  std::atomic<uint64_t> dropped_{0};
};

}  // namespace pipit::mqtt
