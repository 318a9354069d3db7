// LeafParser: the lines of the protocol between leaf nodes, for both of its ends.
//
//   LS+ <subject> [<queue> <weight>]                   interest in a subject, or of a queue group
//   LS- <subject> [<queue>]                            its end
//   LMSG <subject> [<reply>] <size>                    a message for plain subscribers
//   LMSG <subject> | <queue>... <size>                 the same, and for one member of each queue group named
//   LMSG <subject> + <reply> <queue>... <size>         the same with a reply subject
//   HMSG ... <header size> <size>                      any of the three, with headers
//   INFO {...}  CONNECT {...}  PING  PONG  +OK  -ERR '...'
//
// A server sends its clients the same lines, except for messages. The parser of_client() takes these instead:
//
//   MSG <subject> <sid> [<reply>] <size>
//   HMSG <subject> <sid> [<reply>] <header size> <size>
//
// Reads from bytes that the caller keeps, and copies nothing. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "protocol/message.h"

namespace pipit::proto {

enum class LeafEvent : uint8_t {
  need_more,        // the line is not complete
  payload_pending,  // the line is complete, but not all operation_size() bytes
  message,          // LMSG, MSG or HMSG
  interest,         // LS+
  no_interest,      // LS-
  info,
  connect,
  ping,
  pong,
  ok,
  err,
  fault,  // a protocol error; the connection must close
};

// The arguments of the latest event, as views into the bytes passed to next().
struct LeafArgs {
  Message message;                   // message; payload_pending: without its payload
  uint32_t size = 0;                 // of the payload, headers included; also while it is pending
  std::string_view groups;           // a message's queue groups, separated by spaces
  std::string_view sid;              // of a message for a client
  std::string_view subject;          // interest, no_interest
  std::string_view queue;            // empty: plain subscribers
  uint32_t weight = 0;               // interest of a queue group: its members; at least 1
  std::string_view text;             // info, connect: JSON; err: with its quotes
  bool too_long = false;             // fault: the line is longer than allowed
  bool has_carriage_return = false;  // message of a leaf link: anywhere in its arguments
};

class LeafParser {
 public:
  // `max_line`: bytes of the longest line. A CONNECT may have `max_connect_line` if that is more.
  explicit LeafParser(size_t max_line, size_t max_connect_line = 0)
      : max_line_(max_line), max_connect_line_(max_connect_line) {}
  static LeafParser of_client(size_t max_line) {
    LeafParser parser(max_line);
    parser.of_client_ = true;
    return parser;
  }

  // Consumes the next operation from `bytes`. need_more and payload_pending consume nothing: call
  // again with more bytes appended. After an error, it always returns `fault`.
  LeafEvent next(std::string_view& bytes);
  const LeafArgs& args() const { return args_; }
  // The total size of the message whose payload is pending: its line, payload and line end.
  size_t operation_size() const { return operation_size_; }
  // After payload_pending: the caller discards operation_size() bytes, and continues after them.
  void skip_operation() { scanned_ = 0; }

 private:
  LeafEvent read_line(std::string_view line);
  LeafEvent read_interest(std::string_view rest, bool begins);
  bool read_message(std::string_view rest, bool with_headers);
  LeafEvent fail() { return failed_ = true, LeafEvent::fault; }

  const size_t max_line_, max_connect_line_;
  LeafArgs args_;
  size_t scanned_ = 0;  // bytes at the front that have no line end
  size_t operation_size_ = 0;
  bool failed_ = false, of_client_ = false;
};

}  // namespace pipit::proto
