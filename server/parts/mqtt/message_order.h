// MessageOrder: merges a session's queued and live messages, so that each sender's messages stay in
// order.
//
// A message with QoS 1 or 2 comes from the queue, when it is on the disk. Others come live, and would overtake it. But the
// connection also sees each queued message live, in the right order, and notes it here as expected. A live message is held
// while an earlier one of its sender is expected, and is released before a later one of its sender leaves the queue.
//
// Two things hold the live messages of all senders:
//   - a backlog: messages in the queue that were not noted, such as those that the client has missed
//   - held retained messages, which come after all that the queue had when the client subscribed, and before what it got later
//
// An expected message may never come, for example if the store is full, and the end of a backlog is not marked. So the
// owner finds out when the queue has sent all that it had at some position(), and calls release_until().
//
// No input or output; one thread. Functions return the released messages in the order in which they are to be sent.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "server/parts/mqtt/senders.h"
#include "server/parts/mqtt/sessions/session.h"

namespace pipit::mqtt {

class MessageOrder {
 public:
  using Released = std::vector<DueMessage>;

  // Declares that messages queued before this Unix time were not passed to expect().
  void begin_backlog(int64_t unix_ns);
  // `key` is the message's content_key().
  void expect(Sender sender, uint64_t key);
  // Whether a live message must be held. A retained message must be held unless empty().
  bool holds(Sender sender) const;
  void hold(DueMessage message);

  // The held messages to send before and after a message from the queue.
  struct Arrival {
    Released before, after;
  };
  // `stored_ns` is the Unix time at which the message was queued.
  Arrival arrive(Sender sender, uint64_t key, int64_t stored_ns);

  // Counts the calls of begin_backlog(), expect() and hold().
  uint64_t position() const { return position_; }
  Released release_until(uint64_t position);

  bool empty() const { return entries_.empty() && backlog_ == 0; }
  // Whether it holds the messages of all senders, until release_until().
  bool holds_all() const { return backlog_ != 0 || has(kNoSender); }
  size_t bytes() const { return bytes_; }

 private:
  struct Entry {
    uint64_t key = 0;
    std::unique_ptr<DueMessage> held;  // null: a message that is expected
  };
  // By sender and position. Retained messages are under kNoSender, with the messages of NATS clients that follow them.
  using Entries = std::map<std::pair<Sender, uint64_t>, Entry>;
  using Taken = std::map<uint64_t, DueMessage>;  // by position

  static size_t weight(const Entry& entry);
  static Released in_order(Taken& taken);
  bool has(Sender sender) const;
  void add(Sender sender, Entry entry);
  Entries::iterator remove(Entries::iterator entry, Taken& taken);
  Arrival arrive_unexpected(int64_t stored_ns);
  void take_until(uint64_t position, Taken& taken);
  void take_free(Taken& taken);

  Entries entries_;
  size_t expected_ = 0, bytes_ = 0;
  uint64_t position_ = 0;
  uint64_t backlog_ = 0;  // the position of begin_backlog(); 0: there is no backlog
  int64_t backlog_ns_ = 0;
};

}  // namespace pipit::mqtt
