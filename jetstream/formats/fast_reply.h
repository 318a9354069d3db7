// FastReply: what the reply subject of a message says that belongs to a fast batch (ADR-50), which
// needs no headers and is answered rarely:
//
//     <inbox>.<batch id>.<flow>.<ok|fail>.<sequence>.<operation>.$FI
//
// Pure functions; any thread. Views into the subject.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/jetstream/ack_subject.h"

namespace pipit::js {

struct FastReply {
  enum class Operation : uint8_t {
    start,   // the first message
    append,  // one more
    commit,  // the last one
    end,     // no message: the one before was the last
    ping,    // no message: how far is it?
  };

  std::string_view id;
  uint16_t flow = 0;  // the most messages from one answer to the next that the publisher wants
  bool gaps_are_ok = false;
  uint64_t seq = 0;  // of the message in its batch, from 1 on; of a ping, of the message before
  Operation operation = Operation::start;
  bool is_from_outbox = false;  // set by the stream: see protocol/jetstream/outbox_batch.h
};

// The reply subject of a fast batch that an import has replaced with `reply`, and has named in the header
// `Nats-Request-Info`. Also returns a reply subject that ends with kBatchQuery. Empty: there is none.
std::string imported_fast_reply(std::string_view reply, std::string_view headers);

// Nothing: it is none, or makes no sense.
std::optional<FastReply> parse_fast_reply(std::string_view reply);

}  // namespace pipit::js
