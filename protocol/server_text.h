// ServerText: parses what the server sends to a client of NATS. The bytes may be cut anywhere.
//
// For parts of the server that connect clients of other protocols. It trusts its input, which this server has written.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pipit::proto {

class ServerText {
 public:
  // other: INFO and +OK.
  enum class Event : uint8_t { need_more, message, error, ping, pong, other };

  // The next event in `bytes`, from which its text is removed. What the functions below return is valid until the next
  // call, and while the caller keeps `bytes`.
  Event next(std::string_view& bytes);

  // The memory of a payload that came in parts.
  size_t held_bytes() const { return held_payload_.size(); }
  // The next byte begins an operation.
  bool between_operations() const {
    return !in_payload_ && to_skip_ == 0 && (line_over_ || held_line_.empty());
  }

  // Of a message.
  std::string_view subject() const { return subject_; }
  std::string_view sid() const { return sid_; }
  std::string_view reply() const { return reply_; }
  // The whole header block; empty: the message has no headers.
  std::string_view headers() const { return payload_.substr(0, header_size_); }
  std::string_view body() const { return payload_.substr(header_size_); }
  // Of an error: its text without the quotes.
  std::string_view error() const { return error_; }

 private:
  // The next line without its end; nothing: it is not complete.
  std::optional<std::string_view> take_line(std::string_view& bytes);
  Event read_line(std::string_view line);
  void read_message_line(std::string_view line);

  std::string held_line_, held_payload_;  // what earlier calls brought of a line and of a payload
  std::string_view subject_, sid_, reply_, payload_, error_;
  size_t header_size_ = 0, size_ = 0;
  uint8_t to_skip_ = 0;                          // bytes of the line end after a payload
  bool in_payload_ = false, line_over_ = false;  // held_line_ has a whole line, which was returned
};

}  // namespace pipit::proto
