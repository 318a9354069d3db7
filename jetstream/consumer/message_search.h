// A consumer's lookups that may wait for the disk or examine many subjects: its start position, and
// its next messages if they are not nearby. They run on a worker thread.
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
  uint64_t told_seq = 1;  // the start that the API reports
  // For last_per_subject: these sorted sequences are delivered before those from `first_seq` on.
  std::vector<uint64_t> lasts;
  // How many messages it has to deliver, and up to which sequence they were counted.
  store::Counted pending;
};
// Uses only committed state.
Result<ConsumerStart> find_start(const StreamSetup& stream, const ConsumerConfig& config);

// Like find_start(), for a consumer that is reset to the message `seq`.
Result<ConsumerStart> start_again(const StreamSetup& stream, const ConsumerConfig& config,
                                  uint64_t seq);

struct MessageSearch {
  std::shared_ptr<const ConsumerFilter> filter;  // null: reads only the messages in `listed`
  uint64_t from = 0;
  size_t most = 0;                // the maximum number of messages
  std::vector<uint64_t> listed;   // if not empty, reads these instead of using the filter
  std::optional<uint64_t> count;  // also counts the matches from this sequence on
  // The count decides whether a listing ends, so the search returns no message that is newer than the count.
  bool confirms_end = false;
};
struct FoundMessages {
  std::vector<MessageRef> messages;
  size_t bytes = 0;     // the memory that the messages occupy
  uint64_t next = 0;    // the next sequence; with `listed`, how many were examined
  bool at_end = false;  // no further message matches
  std::optional<store::Counted> counted;
  bool failed = false;        // to be tried again later
  bool missed = false;        // a message was deleted after it was counted
  bool confirms_end = false;  // as in MessageSearch
};
FoundMessages find_messages(const StreamSetup& stream, const MessageSearch& search);

}  // namespace pipit::js
