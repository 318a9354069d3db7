// Writes a stream's backup in the format of nats-server 2.15: its state, its consumers, and a
// snapshot of its messages. The stream stays writable meanwhile.
#pragma once
#include <cstdint>
#include <memory>
#include <vector>

#include "jetstream/archive/byte_stream.h"
#include "jetstream/store/store.h"
#include "jetstream/transfer/archived_consumer.h"
#include "jetstream/transfer/archived_state.h"

namespace pipit::js {

struct Backup {
  ArchivedState state;
  std::vector<ArchivedConsumer> consumers;  // empty, or as many as `state` reports
  std::unique_ptr<store::Snapshot> messages;
  // Set by write_backup(). It is below `state.messages` if messages were damaged, or erased meanwhile.
  uint64_t written_messages = 0;
};

// Computes the state of the snapshot `messages`. `now` is the stream's state at about the same
// time.
Result<ArchivedState> state_of_snapshot(store::Snapshot& messages, const store::StreamState& now);

// Reads the store and writes into `to`, both of which may wait.
Result<void> write_backup(Backup& backup, int64_t now_ns, archive::ByteSink& to);

}  // namespace pipit::js
