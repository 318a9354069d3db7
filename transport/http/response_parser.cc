#include "transport/http/response_parser.h"

#include <algorithm>
#include <charconv>
#include <system_error>

#include "transport/http/head.h"

namespace pipit::net {
namespace {

// Returns false unless `text` consists of digits.
bool parse_decimal(std::string_view text, uint64_t& out) {
  const char* const end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, out);
  return error == std::errc() && at == end;
}

}  // namespace

HttpResponseParser::State HttpResponseParser::parse(std::string_view bytes) {
  std::string_view unused = rest_.append(bytes);
  while (state_ == State::more && part_ != Part::body && parse_line(unused)) {
  }
  if (state_ == State::more && part_ == Part::body) parse_body(unused);
  rest_.erase(0, rest_.size() - unused.size());
  return state_;
}

HttpResponseParser::State HttpResponseParser::end() {
  if (state_ != State::more) return state_;
  if (part_ == Part::body && !decoder_)
    state_ = State::done;
  else
    fail(part_ == Part::first_line && rest_.empty() ? "the server sent no response"
                                                    : "the response is truncated");
  return state_;
}

std::string HttpResponseParser::field(std::string_view name) const {
  const auto found = fields_.find(lowered(name));
  return found == fields_.end() ? std::string() : found->second;
}

// Returns false if `bytes` does not begin with a complete line.
bool HttpResponseParser::parse_line(std::string_view& bytes) {
  const size_t size = std::min(bytes.find('\n'), bytes.size());
  if (head_size_ + size > kMaxHttpHead) fail("the response headers are too large", true);
  if (state_ != State::more || size == bytes.size()) return false;
  std::string_view line = bytes.substr(0, size);
  if (line.ends_with('\r')) line.remove_suffix(1);
  bytes.remove_prefix(size + 1);
  head_size_ += size + 1;
  if (part_ == Part::first_line)
    parse_first_line(line);
  else if (line.empty())
    end_head();
  else
    parse_field(line);
  return true;
}

void HttpResponseParser::parse_first_line(std::string_view line) {
  uint64_t status = 0;
  if (!line.starts_with("HTTP/1.") || line.size() < 12 || line[8] != ' ' ||
      !parse_decimal(line.substr(9, 3), status))
    return fail("the response is not HTTP");
  status_ = static_cast<int>(status);
  first_line_ = line;
  fields_.clear();
  part_ = Part::fields;
}

void HttpResponseParser::parse_field(std::string_view line) {
  const size_t colon = line.find(':');
  if (colon == std::string_view::npos || colon == 0 || line.front() == ' ' || line.front() == '\t')
    return fail("the response headers are not valid HTTP");
  const std::string_view value = trim(line.substr(colon + 1));
  std::string& known = fields_.try_emplace(lowered(line.substr(0, colon)), value).first->second;
  if (known != value) known.append(",").append(value);
}

void HttpResponseParser::end_head() {
  const bool interim = status_ < 200 && status_ != 101;
  part_ = interim ? Part::first_line : Part::body;
  if (interim) return;
  if (status_ != 200 || !max_body_) {
    state_ = State::done;
    return;
  }
  const std::string transfer = lowered(field("Transfer-Encoding"));
  const std::string content = lowered(field("Content-Encoding"));
  const bool has_size = fields_.contains("content-length");
  uint64_t size = 0;
  if (has_size && !parse_decimal(field("Content-Length"), size))
    fail("the response has an invalid Content-Length");
  else if ((!transfer.empty() && transfer != "chunked") ||
           (!content.empty() && content != "identity"))
    fail("the response is compressed, which was not requested");
  else if (!transfer.empty())
    decoder_ = BodyDecoder::of_chunks();
  else if (has_size)
    decoder_ = BodyDecoder::of_size(size);
}

void HttpResponseParser::parse_body(std::string_view& bytes) {
  if (decoder_)
    decoder_->take(bytes, &body_);
  else
    body_.append(std::exchange(bytes, {}));
  // Bytes that are only announced count too, so that they are not read in vain.
  const size_t limit = max_body_.value_or(0);
  if (body_.size() > limit || (decoder_ && decoder_->left() > limit - body_.size()))
    fail("the response is larger than " + std::to_string(limit) + " bytes", true);
  else if (decoder_ && !decoder_->fault().empty())
    fail(std::string(decoder_->fault()));
  else if (decoder_ && decoder_->complete())
    state_ = State::done;
}

void HttpResponseParser::fail(std::string error, bool too_large) {
  state_ = State::failed;
  error_ = std::move(error);
  too_large_ = too_large;
}

}  // namespace pipit::net
