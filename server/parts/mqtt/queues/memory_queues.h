// MemoryQueues: the session queues of an account without JetStream. They are lost when the server
// stops. Thread-safe.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/buffers/held_message.h"
#include "server/buffers/memory/ledger.h"
#include "server/parts/mqtt/queues/queue_patterns.h"
#include "server/parts/mqtt/stream_queries.h"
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
  // Per-queue limits. A queue that exceeds one drops its oldest messages.
  struct Limits {
    size_t messages = 0, bytes = 0;
  };
  // The names of the queues that have dropped a message for the first time.
  using Overflowing = std::vector<std::string>;

  // A message is charged to `absent` if it is queued for an offline client, and otherwise to
  // `connected`.
  MemoryQueues(const QueuePatterns& patterns, std::shared_ptr<MemoryOwner> connected,
               std::shared_ptr<MemoryOwner> absent);
  ~MemoryQueues();

  // Does nothing if the queue exists.
  void create(const std::string& name);
  void drop(const std::string& name);
  QueueStats look(const std::vector<std::string>& names) const;
  // Adds the message to all queues that match `subject`. The live copies in the caller's `mailbox`
  // become visible in the same step, because subscribers rely on both.
  Overflowing add(std::string_view subject, std::string_view headers, std::string_view payload,
                  const Limits& limits, Mailbox& mailbox);
  // Returns the messages after `after_seq`; the last one may exceed `bytes`. If none is left, add()
  // later calls `wake` once, with a lock held.
  std::vector<Queued> take(const std::string& name, uint64_t after_seq, size_t most, size_t bytes,
                           const Origin& reader, std::function<void()> wake);
  // Call it when the client that called take() has disconnected.
  void leave(const std::string& name);
  bool has_after(const std::string& name, uint64_t seq) const;
  void acknowledge(const std::string& name, uint64_t seq);

  bool empty() const;
  // Adds the messages of a queue to `messages`, by sequence, and returns their number. The pointers are valid until a
  // queue changes.
  size_t list(const std::string& name, std::map<uint64_t, const proto::Message*>& messages) const;
  // The first message that take() has not returned yet; UINT64_MAX: there is none.
  uint64_t first_unsent(const std::string& name) const;

  uint64_t bytes_of_absent() const;
  struct Shortage {
    std::optional<Origin>
        slowest;  // the reader of the queue that has grown most, which has to be closed
    Overflowing overflowing;
    std::string why_closed, why_dropped;  // texts from MemoryOwner::refuse()
  };
  // Call this after add(). If an owner may not grow, the longest offline queues drop their oldest
  // messages. Queues of connected clients drop nothing.
  Shortage keep_memory_limit();
  uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  // A broadcast is in thousands of queues, so each has only a pointer. The last queue that forgets it deletes it.
  struct Stored {
    uint64_t seq;
    HeldMessage held;
    int64_t stored_ns;
    // How many queues hold it, and how many of those have no reader.
    uint32_t queues = 0, absent = 0;
    size_t weight() const;
  };
  struct Queue {
    std::deque<Stored*> messages;
    size_t bytes = 0;    // total size of the messages' slabs
    size_t brought = 0;  // its weight() when its reader connected; 0 once it has been empty
    uint64_t taken_seq = 0;
    std::function<void()> wake;
    std::optional<Origin> reader;
    bool has_dropped = false;
    size_t weight() const;
    size_t growth() const;  // beyond `brought`
  };
  using NamedQueue = std::pair<const std::string, Queue>;
  static uint64_t seq_of(const Stored* message) { return message->seq; }
  MemoryCharge& charge_of(bool is_absent) { return is_absent ? absent_ : connected_; }
  void count(const Queue& queue, Stored& message);
  void uncount(const Queue& queue, Stored& message);
  void set_reader(Queue& queue, const std::optional<Origin>& reader);
  void shorten(Overflowing& overflowing);
  void erase(Queue& queue, const std::deque<Stored*>::iterator& message);
  void clear(Queue& queue);
  void drop_oldest(NamedQueue& queue, Overflowing& overflowing);

  const QueuePatterns& patterns_;
  mutable std::mutex mutex_;  // guards the members below
  std::unordered_map<std::string, Queue> queues_;
  MemoryCharge connected_, absent_;
  uint64_t granted_ = 0;  // the bytes that `absent_` may keep even if its owner may not grow
  uint64_t last_seq_ = 0;
  std::atomic<uint64_t> dropped_{0};
};

}  // namespace pipit::mqtt
