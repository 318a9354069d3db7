// ConflationQueue: copies of the messages that wait for a slow reader, where its rules (pipit/slow_consumer.h) allow that
// some are dropped. Nothing is dropped before a message has waited for kPatienceNs: a reader that only pauses gets all.
//
// An endpoint that writes to a ByteStream uses it in this way; SocketClient is an example:
//
//   login     rules(...) and, if it has rules, ByteStream::keep_unsent_below(kUnsentMax): what the kernel holds is old.
//   deliver() While the stream takes everything, write each message as usual, without asking here. After a write that
//             the stream did not take as a whole, and until empty(), call keep() first. True: a copy waits here, and
//             deliver() returns Delivered::yes. False: the message must arrive, so write it as usual. It overtakes
//             those that wait here.
//   writable  When the stream has taken all that was written: write front() as usual, and pop() it. After kPortion bytes
//             wait until the stream has taken them, so that the rest can still be replaced by newer messages.
//   publish   expect_reply() with the reply subject of each of its messages.
//   UNSUB     Before it, write front() and pop() it while has_any_of() the subscription.
//   figures   count_dropped() of slow_consumer.h, with take_dropped().
//
// SocketClient also treats a client like a full stream while its PONG is overdue (ReadReceipts).
//
// Messages of one subject stay in order. With SlowConsumer::keep_newest, a new message takes the place of the one that
// waits, so subjects that change often do not delay others. Memory: at most `max_bytes` for kMaxSubjects subjects, and
// kOldestMax bytes for SlowConsumer::drop_oldest, or half of `max_bytes` during kPatienceNs. One thread.
//
// The price of keep_newest is the order between subjects. Rejected: moving the subject to the end of the queue, where
// one that changes all the time would never be sent.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "pipit/result.h"
#include "pipit/slow_consumer.h"
#include "server/broker/subscriptions.h"
#include "server/buffers/held_message.h"
#include "server/router/sub_ref.h"

namespace pipit {

// Returns the first of `rules` that applies to `subject`, or null.
const SlowConsumerRule* find_rule(const std::vector<SlowConsumerRule>& rules,
                                  std::string_view subject);

class ConflationQueue {
 public:
  static constexpr int64_t kPatienceNs = 100'000'000;
  static constexpr size_t kUnsentMax = 32 * 1024, kPortion = 32 * 1024;
  static constexpr size_t kMaxSubjects = 65536, kOldestMax = 1024 * 1024, kMaxReplies = 1024;

  struct Late {
    uint64_t number;  // counts the messages in order of arrival
    int64_t since_ns;
    router::SubRef ref;
    HeldMessage held;
  };

  ConflationQueue() = default;
  ConflationQueue(const ConflationQueue&) = delete;

  // Applies to future messages only.
  void change_rules(std::vector<SlowConsumerRule> rules, size_t max_bytes) {
    rules_ = std::move(rules);
    max_bytes_ = max_bytes;
  }
  bool has_rules() const { return !rules_.empty(); }

  // Queues a copy, or returns false if the message must not be dropped. `ref` refers to `sub`.
  bool keep(const router::SubRef& ref, const SubscriptionRecord& sub, const proto::Message& message,
            int64_t now_ns);
  // Replies to this subject are never dropped, until kMaxReplies newer ones are expected. Messages
  // to "_INBOX..." are never dropped either.
  void expect_reply(std::string_view subject);
  // False: no message waits for the subscription in this slot.
  bool has_any_of(uint32_t slot) const;
  // The Late::number of the latest message that was kept. has_any_until(): that one, or one before it, still waits.
  uint64_t last_number() const { return last_number_; }
  bool has_any_until(uint64_t number) const { return !empty() && front().number <= number; }
  bool empty() const { return newest_.empty() && oldest_.empty(); }
  // Requires: not empty().
  const Late& front() const {
    PIPIT_ASSERT(!empty());
    return next().front();
  }
  void pop();
  // The memory that the queue uses.
  size_t bytes() const { return newest_.bytes + oldest_.bytes; }
  // Returns the number of messages dropped since the last call.
  uint64_t take_dropped() { return std::exchange(dropped_, 0); }

 private:
  // Returns the rule for this message. SlowConsumer::disconnect means it must not be dropped.
  SlowConsumer action_for(const SubscriptionRecord& sub, const proto::Message& message) const;
  // An empty queue allocates nothing, because most readers keep up.
  class Queue {
   public:
    bool empty() const { return head_ == all_.size(); }
    size_t size() const { return all_.size() - head_; }
    Late& operator[](size_t i) { return all_[head_ + i]; }
    const Late& operator[](size_t i) const { return all_[head_ + i]; }
    const Late& front() const { return all_[head_]; }
    void push(Late&& late);
    void pop();
    std::vector<Late> take();  // moves all messages out

    size_t bytes = 0;

   private:
    std::vector<Late> all_;
    size_t head_ = 0;  // earlier elements have been popped
  };
  // Identifies a message in newest_, which has one per subscription and subject.
  struct Key {
    uint32_t generation;
    std::string_view subject;
    bool operator==(const Key&) const = default;
  };
  // Finds a message by its key or by its place: popped_ plus its index in newest_.
  struct Hash {
    using is_transparent = void;
    const ConflationQueue* all;
    size_t operator()(const Key& key) const;
    size_t operator()(uint64_t place) const { return (*this)(all->key_at(place)); }
  };
  struct Equal {
    using is_transparent = void;
    const ConflationQueue* all;
    bool operator()(uint64_t a, uint64_t b) const { return a == b; }
    bool operator()(const Key& key, uint64_t place) const { return key == all->key_at(place); }
    bool operator()(uint64_t place, const Key& key) const { return key == all->key_at(place); }
  };

  using Places = std::unordered_set<uint64_t, Hash, Equal>;

  Key key_at(uint64_t place) const;
  bool is_reply(std::string_view subject) const;
  void drop_front(Queue& queue);
  void forget_front(Queue& queue);
  // Drops all but the newest message of each subject. keep() then does the same until the queue is empty.
  void thin_out();
  const Queue& next() const;

  std::vector<SlowConsumerRule> rules_;
  size_t max_bytes_ = 0;
  Queue newest_, oldest_;  // for keep_newest and drop_oldest
  Places places_{0, Hash{this}, Equal{this}};
  std::unordered_map<uint32_t, uint64_t> last_of_;  // Late::number by the slot of the subscription
  std::vector<uint32_t> replies_;                   // hashes of subjects, as a ring
  size_t last_reply_ = 0;                           // index in replies_
  uint64_t popped_ = 0;                             // messages removed from newest_ so far
  uint64_t last_number_ = 0, dropped_ = 0;
  bool thinned_ = false;  // newest_ has each subject once, and places_ has them all
  bool cut_ = false;      // oldest_ is limited to kOldestMax, until it is empty
};

}  // namespace pipit
