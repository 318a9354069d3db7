// Interest: decides which messages leave a work queue or an interest stream. Nothing else deletes a message because it was
// read. Its readers are the consumers, and the mirrors and sources of other streams.
//
// Rules:
// 1. A message stays as long as any reader is waiting for it. Each reader answers for itself alone.
// 2. A message then leaves an interest stream. It leaves a work queue only with proof that it was acknowledged, terminated
//    or copied.
// 3. A position is no proof by itself. It counts only for sequences that this reader has passed with its present filters, in
//    this life of the stream. A life ends when the stream is deleted; a restore from a backup begins a new one.
// 4. A reader continues from a position only in the life that it is of. If it has had nothing yet, the position also ends
//    with the start that was configured. An update of filters keeps what the reader had still to get.
// 5. If the stored notes are no proof, the message stays, and a source copies it again.
//
// Messages are examined late in the turn, a bounded number of them. Gaps between messages cost no time. Owned by the stream's
// Consumers, on its reactor.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/consumer/recent_messages.h"
#include "jetstream/setup/consumer_setup.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

class Interest {
 public:
  // A reader's need for a message. The highest value of all readers applies.
  enum class Need : uint8_t {
    none,     // it is not for this reader, or the reader has passed it without proof
    done,     // the reader has provably consumed it
    waiting,  // the reader has still to get it, or does not know its position yet
  };
  // Returns the highest Need of all readers for a message.
  using Ask = std::function<Need(uint64_t seq, std::string_view subject)>;

  explicit Interest(Ask ask) : ask_(std::move(ask)) {}

  // How many consumers Ask may have to ask about one message. With many, fewer messages are examined in a turn.
  void set_consumers(size_t count) { asked_ = count; }

  // Queues these sequences for examination, because a reader's Need may have changed.
  void examine(store::SequenceRange range) { add({range.first, range.last, false}); }
  // The same for the messages in the range that `filter` takes. The store's indexes find them, so the others cost nothing.
  using Filter = std::shared_ptr<const ConsumerFilter>;
  void examine_matching(store::SequenceRange range, Filter filter);
  // Queues a message that a client has acknowledged or terminated, which is proof under rule 2.
  void acknowledged(uint64_t seq) { add({seq, seq, true}); }

  // Deletes the messages that no reader needs. Returns true if there are more to examine.
  bool run(const StreamSetup& stream, RecentMessages& recent);
  // True: run() has to be called when more messages are committed.
  bool awaits_commit() const { return uncommitted_.has_value(); }
  // True: the store has failed to read or to delete messages, and run() has to be called again after a while.
  bool has_failed() const { return !failed_.empty(); }
  // True: no message waits to be examined, except in reads that the caller has taken.
  bool is_idle() const {
    return ranges_.empty() && !sweep_ && !uncommitted_ && far_.empty() && failed_.empty() &&
           matching_.empty();
  }

  struct Range {
    uint64_t first = 0, last = 0;
    bool is_acknowledged = false;
  };
  // The ranges of has_failed(), which run() then does not repeat.
  std::vector<Range> take_failed() { return std::exchange(failed_, {}); }
  // The ticket of the latest deletion; 0: there was none.
  store::Ticket last_ticket() const { return last_ticket_; }
  // The ranges that need a disk read, or a search for the end of a gap. The caller passes them to
  // read() on another thread, and the result to finish().
  struct FarRead {
    std::vector<Range> ranges;
    size_t most = 0;          // the maximum number of messages
    Filter filter = nullptr;  // null: all messages of the ranges
  };
  struct FarMessages {
    struct Message {
      uint64_t seq = 0;
      std::string subject;
      bool is_acknowledged = false;
    };
    std::vector<Message> messages;
    std::vector<Range> rest;
    std::vector<Range> failed;  // tried again by the next run()
    Filter filter;              // the filter of the FarRead
  };
  FarRead take_far();
  // Returns the next read for examine_matching(); call it after run(). It is empty while the previous read is running.
  FarRead take_matching();
  static FarMessages read(const StreamSetup& stream, const FarRead& wanted);
  // True: run() has more to examine.
  bool finish(const StreamSetup& stream, const FarMessages& found);

 private:
  void add(Range range);
  void remove(const StreamSetup& stream, Range range);
  void clip(Range& range, const store::StreamState& state, uint64_t committed_seq);
  size_t budget(uint64_t waiting) const;
  bool may_go(const StreamSetup& stream, uint64_t seq, std::string_view subject,
              bool is_acknowledged) const;
  void examine_near(const StreamSetup& stream, RecentMessages& recent, Range& range, size_t& left);

  const Ask ask_;
  size_t asked_ = 1;
  store::Ticket last_ticket_ = 0;
  std::vector<Range> ranges_;
  // Covers all long ranges. It has a budget of its own, so that acknowledged jobs do not wait for it.
  std::optional<Range> sweep_;
  std::optional<Range> uncommitted_;
  std::vector<Range> far_, failed_;
  struct Matching {
    Range range;
    Filter filter;
  };
  std::vector<Matching> matching_;
  bool reads_matching_ = false;
};

}  // namespace pipit::js
