// ArchivedState: what a backup says of its stream as a whole. The same JSON is the first entry of the
// archive, part of the answer to a request for a snapshot, and of an advisory. Pure.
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
  int64_t created_ns = 0;  // the stream; 0: it is not said. Pipit's own, nats-server passes over it
  // Made of the files of a server that this one replaces: the stream keeps its identity, so sources continue. Pipit's own.
  bool is_moved = false;
};

void write_archived_state(proto::JsonWriter& json, const ArchivedState& state);
// Errc::invalid_argument: it is none, or says what no stream can be.
Result<ArchivedState> read_archived_state(std::string_view text);

}  // namespace pipit::js
