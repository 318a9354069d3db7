// Interest: which messages of a stream somebody still needs: its consumers, and the mirrors and
// sources of other streams. A stream that keeps messages only until they are consumed asks here
// which of them to delete.
//
// What was done with is looked at again late in the turn, a bounded amount; so is the whole stream
// after a consumer has gone or changed, and after a start. Owned by the stream's Consumers, on its
// reactor.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/consumer/recent_messages.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

class Interest {
 public:
  // What a message is to somebody who might need it.
  enum class Need : uint8_t {
    none,     // it is not for them
    done,     // they have had it
    waiting,  // they still need it
  };
  // Asks the consumers. A message that is waiting for one is waiting.
  using Ask = std::function<Need(uint64_t seq, std::string_view subject)>;
  // Does another stream copy messages of this subject?
  using Copied = std::function<bool(std::string_view subject)>;

  Interest(Ask ask, Copied copied) : ask_(std::move(ask)), copied_(std::move(copied)) {}

  // How many consumers Ask may have to ask about one message. With many, fewer messages are looked at in a turn.
  void set_consumers(size_t count) { asked_ = count; }

  // A consumer has done with these messages.
  void done(store::SequenceRange range);
  // One of them has acknowledged this one: a job that is done, also if the filter of whoever did it has
  // changed meanwhile.
  void consumed(uint64_t seq);
  // Everything is to be looked at again.
  void look_at_all() { all_from_ = 0; }
  // Other streams have copied what lies before this message.
  void copied_below(uint64_t seq);

  // Removes what nobody needs. True: there is more to look at.
  bool run(const StreamSetup& stream, RecentMessages& recent);
  // Messages that could not be read without waiting for the disk. The caller reads them and passes them
  // to judge().
  std::vector<uint64_t> take_far() { return std::exchange(far_, {}); }
  // `found` are the messages of `read` that still exist.
  void judge(const StreamSetup& stream, std::span<const uint64_t> read,
             const std::vector<MessageRef>& found);
  // The number of messages that it remembers as acknowledged.
  size_t remembered() const { return consumed_.size(); }

 private:
  bool may_go(const StreamSetup& stream, const store::MessageView& message) const;
  void look_at(const StreamSetup& stream, RecentMessages& recent, store::SequenceRange& range,
               size_t& left);

  const Ask ask_;
  const Copied copied_;
  size_t asked_ = 1;
  std::vector<store::SequenceRange> done_;
  std::set<uint64_t> consumed_;       // until they were looked at
  std::optional<uint64_t> all_from_;  // where looking through all of it goes on
  uint64_t copied_below_ = 0;
  std::vector<uint64_t> far_;
};

}  // namespace pipit::js
