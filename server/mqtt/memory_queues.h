// MemoryQueues: the queues of sessions in an account without JetStream. They end with the server. Any thread.
#pragma once
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/buffers/held_message.h"
#include "server/mqtt/queue_patterns.h"
#include "server/mqtt/stream_queries.h"
#include "server/threads/mailbox.h"

namespace pipit::mqtt {

class MemoryQueues {
 public:
  struct Queued {
    uint64_t seq = 0;
    std::shared_ptr<const HeldMessage> held;
    int64_t stored_ns = 0;  // Unix time
    bool was_taken = false;
  };
  // Of each queue. Beyond them its oldest messages are dropped.
  struct Limits {
    size_t messages = 0, bytes = 0;
  };

  explicit MemoryQueues(const QueuePatterns& patterns) : patterns_(patterns) {}

  // Does nothing if the queue exists.
  void create(const std::string& name);
  void drop(const std::string& name);
  QueueStats look(const std::vector<std::string>& names) const;
  // To all queues that take `subject`. Returns the names of those that have dropped a message for the first time.
  // `mailbox`: of the caller. The live copies in it become visible in the same step, because subscribers rely on both.
  std::vector<std::string> add(std::string_view subject, std::string_view headers,
                               std::string_view payload, const Limits& limits, Mailbox& mailbox);
  // The next messages behind `after_seq`. If there are fewer than `most`, add() calls `wake` once, with a lock held.
  std::vector<Queued> take(const std::string& name, uint64_t after_seq, size_t most,
                           std::function<void()> wake);
  bool has_after(const std::string& name, uint64_t seq) const;
  void acknowledge(const std::string& name, uint64_t seq);
  uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  struct Queue {
    std::deque<Queued> messages;
    size_t bytes = 0;
    std::function<void()> wake;
    bool has_dropped = false;
  };
  // True: it has dropped a message for the first time.
  bool push(Queue& queue, const Queued& message, const Limits& limits);

  const QueuePatterns& patterns_;
  mutable std::mutex mutex_;  // of what follows
  std::unordered_map<std::string, Queue> queues_;
  uint64_t last_seq_ = 0;
  std::atomic<uint64_t> dropped_{0};
};

}  // namespace pipit::mqtt
