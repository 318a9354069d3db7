// MessageSearch: what a consumer has looked up in its stream's store that may have to wait for the
// disk, or look at many subjects: where it begins, and its next messages where they are not near.
// On a thread that may wait; nothing here is shared with a reactor.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "jetstream/consumer/recent_messages.h"
#include "jetstream/setup/consumer_setup.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

// Where a consumer begins, by its deliver policy.
struct ConsumerStart {
  uint64_t first_seq = 1;
  uint64_t told_seq = 1;  // where it is said to begin
  // Of last_per_subject: these come first, by sequence, and then all from `first_seq` on.
  std::vector<uint64_t> lasts;
  // How many messages it has to deliver, and up to which sequence they were counted.
  store::Counted pending;
};
// Knows what is committed.
Result<ConsumerStart> find_start(const StreamSetup& stream, const ConsumerConfig& config);

// The same for one that is there and begins again with the message `seq`.
Result<ConsumerStart> start_again(const StreamSetup& stream, const ConsumerConfig& config,
                                  uint64_t seq);

struct MessageSearch {
  std::shared_ptr<const ConsumerFilter> filter;  // null: reads only the messages in `listed`
  uint64_t from = 0;
  size_t most = 0;                // messages
  std::vector<uint64_t> listed;   // not empty: these, and not what the filter takes
  std::optional<uint64_t> count;  // counts, too, from here on
  // The count decides whether a listing ends, so the search returns no message that is newer than the count.
  bool confirms_end = false;
};
struct FoundMessages {
  std::vector<MessageRef> messages;
  size_t bytes = 0;     // that they keep in memory
  uint64_t next = 0;    // to go on with; of `listed`: how many of them were looked at
  bool at_end = false;  // there is no other one
  std::optional<store::Counted> counted;
  bool failed = false;        // to be tried again later
  bool missed = false;        // a message was deleted after it was counted
  bool confirms_end = false;  // as in MessageSearch
};
FoundMessages find_messages(const StreamSetup& stream, const MessageSearch& search);

}  // namespace pipit::js
