// RestoreSink: what a backup says, one thing after the other, whatever its format. Who reads a backup
// checks that it is whole; the sink checks what a stream cannot be.
#pragma once
#include <cstdint>
#include <string_view>

#include "jetstream/store/store.h"
#include "jetstream/transfer/archived_consumer.h"

namespace pipit::js {

struct ArchivedMessage {
  uint64_t seq = 0;
  int64_t ts_ns = 0;
  std::string_view subject, headers, payload;  // views end with the call
};

class RestoreSink {
 public:
  virtual ~RestoreSink() = default;
  // Sequences rise. Those between two messages hold none.
  virtual Result<void> message(const ArchivedMessage& message) = 0;
  // Messages of these sequences were deleted, whether they came or not; none of them comes any more.
  virtual Result<void> removed(store::SequenceRange range) = 0;
  virtual Result<void> consumer(ArchivedConsumer consumer) = 0;
  // When the stream was made. Not every backup says so.
  virtual void created(int64_t ts_ns) = 0;
  // See ArchivedState::is_moved.
  virtual void moved() {}
  // Each message that nats-server's files still have, also a deleted one. Sequences rise.
  virtual void found(const ArchivedMessage& /*message*/) {}
  // The stream's last sequence, and when it was given out. Comes before reaches() of that sequence, if at all.
  virtual void ended(uint64_t /*last_seq*/, int64_t /*ts_ns*/) {}
  // The stream's last sequence is at least this.
  virtual Result<void> reaches(uint64_t last_seq) = 0;
};

}  // namespace pipit::js
