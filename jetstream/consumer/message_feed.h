// MessageFeed: reads a consumer's next messages ahead, and counts its pending messages. It reads
// nearby cached messages on the reactor. It requests a MessageSearch if it would have to wait for
// the disk, or to skip many messages of other subjects.
//
// The number of pending messages comes from the running count of the ConsumerFilter, which reports use too. Between two
// updates of that count, the feed adds new messages and subtracts delivered ones.
//
// One search at a time. One thread.
#pragma once
#include <algorithm>
#include <cstdint>
#include <vector>

#include "jetstream/consumer/lazy.h"
#include "jetstream/consumer/message_search.h"
#include "jetstream/consumer/recent_messages.h"
#include "jetstream/setup/consumer_setup.h"
#include "jetstream/setup/stream_setup.h"
#include "pipit/result.h"

namespace pipit::js {

class MessageFeed {
 public:
  enum class Step : uint8_t {
    ready,   // front() is the next message
    at_end,  // no message is available now
    search,  // run search() on a worker, and pass the result to found()
  };

  // Starts at `first_seq`, with an unknown number of pending messages.
  explicit MessageFeed(uint64_t first_seq) : next_(first_seq) {}
  explicit MessageFeed(const ConsumerStart& start)
      : next_(start.first_seq),
        pending_(start.pending.messages),
        counted_(start.pending.through),
        removals_(start.pending.removals),
        is_counted_(true) {
    if (!start.lasts.empty()) lasts_.make().seqs = start.lasts;
  }

  // `most` is the number of messages that the caller can deliver now.
  Step step(const StreamSetup& stream, const ConsumerFilter& filter, size_t most,
            RecentMessages& recent);
  // The caller has to set the filter of the result.
  MessageSearch search(size_t most) const;
  // Like search(), for a pending() of 0 that count_new() could not confirm. It drops the read-ahead.
  MessageSearch confirm_end(size_t most);
  void found(FoundMessages found);

  // Requires: step() said `ready`, and no pop() has taken the last one since.
  const MessageRef& front() const {
    PIPIT_ASSERT(!is_empty());
    return ahead_[ahead_at_];
  }
  void pop();
  void pop_gone() { pop(), missed_ = true; }  // front() was deleted from the stream
  // waiting() is the number of undelivered messages. pending() excludes front().
  uint64_t waiting() const { return pending_; }
  bool is_counted() const { return is_counted_; }
  uint64_t pending() const { return pending_ > 0 ? pending_ - 1 : 0; }

  // Counts the messages since the last count, if they are few. False: they are many or keep changing, so a search has to
  // count them.
  bool count_new(const StreamSetup& stream, const ConsumerFilter& filter, RecentMessages& recent);
  // True if a counted message was deleted from the stream. The message that replaced it may not be counted yet, so
  // pending() may be 0 too early.
  bool has_missed() const { return missed_; }

  // After Step::at_end: supplies the next matching message, so that the feed need not read it.
  // Returns false if the read-ahead is full; step() then finds the message.
  bool offer(const MessageRef& message);
  // Requires: step() has said `at_end`, and offer() has taken all matching messages from there up to the sequence `through`.
  void skip(uint64_t through) {
    PIPIT_ASSERT(lasts_left() == 0);
    next_ = std::max(next_, through + 1);
    counted_ = std::max(counted_, through);
  }

  // The filter has changed. The messages of last_per_subject that are left still come first; without any it continues at `seq`.
  void refilter(uint64_t seq);
  // True if front() is one of the initial last_per_subject messages.
  bool is_last_of_subject() const { return ahead_lasts_; }

  // Drops the messages that were read ahead. The next step() reads them again, if they still exist.
  void rest();

  // True if no message is read ahead. Only then may recount() correct the number of pending messages after
  // deletions.
  bool is_empty() const { return ahead() == 0; }
  // Messages that were read and are not delivered yet.
  size_t ahead() const { return ahead_.size() - ahead_at_; }
  void recount(const StreamSetup& stream, const ConsumerFilter& filter, RecentMessages& recent);
  // The next count_new() drops what is read ahead, and calls recount().
  void want_recount() { wants_recount_ = true; }
  // After a purge, checks whether the next last_per_subject messages still exist.
  void drop_lasts(const StreamSetup& stream, RecentMessages& recent);

  // Heap memory: the bytes that rest() frees, and the remainder.
  size_t ahead_bytes() const { return ahead_bytes_; }
  size_t memory_bytes() const { return lasts_ ? lasts_->seqs.size() * sizeof(uint64_t) : 0; }

  // For reports: the first undelivered sequence, and the number of last_per_subject messages that
  // precede it.
  uint64_t next_seq() const;
  size_t lasts_left() const;
  // There is no message to deliver up to this sequence. 0: that is not known yet.
  uint64_t looked_through() const {
    return has_unread_lasts() || (ahead_lasts_ && !is_empty()) ? 0 : next_seq() - 1;
  }

 private:
  // The messages of last_per_subject, which come first.
  struct Lasts {
    std::vector<uint64_t> seqs;
    size_t at = 0;  // the first unread one
  };

  bool has_unread_lasts() const { return lasts_ && lasts_->at < lasts_->seqs.size(); }
  Step read_near(const StreamSetup& stream, const ConsumerFilter& filter, size_t most,
                 RecentMessages& recent, uint64_t committed);
  Step defer_possible_last(uint64_t removed);
  Step read_lasts(const StreamSetup& stream, size_t most, RecentMessages& recent);
  size_t close_by(size_t at) const;
  void last_is_gone(uint64_t& seq);
  bool count_near(const StreamSetup& stream, const ConsumerFilter& filter, RecentMessages& recent,
                  uint64_t committed);

  uint64_t next_;  // the first sequence that was not examined
  Lazy<Lasts> lasts_;
  std::vector<MessageRef> ahead_;
  uint64_t pending_ = 0, counted_ = 0;
  uint64_t removals_ = 0;  // CommittedState::removals at the last full count
  uint32_t ahead_at_ = 0;
  uint32_t ahead_bytes_ = 0;  // the payload bytes in ahead_
  bool ahead_lasts_ = false;  // the messages in ahead_ come from lasts_
  bool is_counted_ = false;
  bool missed_ = false;
  bool wants_recount_ = false;
};

}  // namespace pipit::js
