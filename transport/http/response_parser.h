// HttpResponseParser: parses one response of HTTP/1.0 or 1.1 from bytes as they arrive. Interim responses such as "103 Early
// Hints" are skipped; 101 is final. Lines of the head may end with a bare LF. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "transport/http/body.h"

namespace pipit::net {

class HttpResponseParser {
 public:
  enum class State : uint8_t { more, done, failed };

  // Stops after the head, as is right for CONNECT and for upgrades.
  HttpResponseParser() = default;
  // Also reads the body if the status is 200. A body of more than `max_body` bytes is an error.
  explicit HttpResponseParser(size_t max_body) : max_body_(max_body) {}

  State parse(std::string_view bytes);
  // Call this when the connection has ended. That completes a body without a length.
  State end();

  // After State::done:
  int status() const { return status_; }
  const std::string& first_line() const { return first_line_; }
  // The value of a header, or an empty string. Different values of a repeated header are joined by commas.
  std::string field(std::string_view name) const;
  std::string take_body() { return std::move(body_); }
  const std::string& rest() const { return rest_; }  // the bytes that follow what was parsed

  // After State::failed:
  const std::string& error() const { return error_; }
  bool too_large() const { return too_large_; }

 private:
  enum class Part : uint8_t { first_line, fields, body };

  bool parse_line(std::string_view& bytes);
  void parse_first_line(std::string_view line);
  void parse_field(std::string_view line);
  void end_head();
  void parse_body(std::string_view& bytes);
  void fail(std::string error, bool too_large = false);

  const std::optional<size_t> max_body_;
  State state_ = State::more;
  Part part_ = Part::first_line;
  std::string rest_;
  size_t head_size_ = 0;  // including the heads of interim responses
  int status_ = 0;
  std::string first_line_, body_, error_;
  std::map<std::string, std::string> fields_;  // by name in lower case
  std::optional<BodyDecoder> decoder_;         // none: the body ends with the connection
  bool too_large_ = false;
};

}  // namespace pipit::net
