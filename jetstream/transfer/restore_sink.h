// RestoreSink: receives the contents of a backup in order, independent of its format. The reader
// checks that the backup is complete, and the sink checks that the contents are valid for a stream.
#pragma once
#include <cstdint>
#include <string_view>

#include "jetstream/store/store.h"
#include "jetstream/transfer/archived_consumer.h"

namespace pipit::js {

struct ArchivedMessage {
  uint64_t seq = 0;
  int64_t ts_ns = 0;
  std::string_view subject, headers, payload;  // valid only during the call
};

class RestoreSink {
 public:
  virtual ~RestoreSink() = default;
  // Messages arrive in ascending order. Skipped sequences have no message.
  virtual Result<void> message(const ArchivedMessage& message) = 0;
  // These sequences were deleted, whether or not message() has received them. It will not receive
  // them later.
  virtual Result<void> removed(store::SequenceRange range) = 0;
  virtual Result<void> consumer(ArchivedConsumer consumer) = 0;
  // The stream's creation time, which some backups lack.
  virtual void created(int64_t ts_ns) = 0;
  // See ArchivedState::is_moved.
  virtual void moved() {}
  // Each message that nats-server's files still have, also a deleted one. Sequences rise.
  virtual void found(const ArchivedMessage& /*message*/) {}
  // The stream's last sequence and its timestamp. If called, it precedes reaches() for that
  // sequence.
  virtual void ended(uint64_t /*last_seq*/, int64_t /*ts_ns*/) {}
  // The stream's last sequence is at least this.
  virtual Result<void> reaches(uint64_t last_seq) = 0;
};

}  // namespace pipit::js
