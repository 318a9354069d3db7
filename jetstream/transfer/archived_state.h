// ArchivedState: the stream's state in a backup. The same JSON appears as the archive's first
// entry, in the reply to a snapshot request, and in an advisory. Pure.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "jetstream/store/store.h"
#include "protocol/json_writer.h"

namespace pipit::js {

struct ArchivedState {
  uint64_t messages = 0, bytes = 0;
  uint64_t first_seq = 0, last_seq = 0;  // first_seq is last_seq + 1 if there is no message
  int64_t first_ts_ns = 0, last_ts_ns = 0;
  uint64_t subjects = 0, consumers = 0;
  int64_t created_ns = 0;  // of the stream; 0: unknown. nats-server ignores this field
  // A Pipit extension: the backup was imported from the server that this one replaces. The stream
  // keeps its identity, so sources continue.
  bool is_moved = false;
};

void write_archived_state(proto::JsonWriter& json, const ArchivedState& state);
// Returns Errc::invalid_argument if the text is malformed, or the state is inconsistent.
Result<ArchivedState> read_archived_state(std::string_view text);

}  // namespace pipit::js
