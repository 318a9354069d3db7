#include "server/https/web_answer.h"

#include <algorithm>
#include <charconv>
#include <system_error>

#include "transport/http/head.h"

namespace pipit::web {
namespace {

constexpr int kGood = 200;

// Nothing but digits.
bool read_number(std::string_view text, int base, size_t& out) {
  const char* const end = text.data() + text.size();
  const auto [at, fault] = std::from_chars(text.data(), end, out, base);
  return fault == std::errc() && at == end;
}

}  // namespace

WebAnswer::State WebAnswer::take(std::string_view bytes) {
  rest_.append(bytes);
  while (state_ == State::more && step()) {
  }
  rest_.erase(0, std::exchange(at_, 0));
  return state_;
}

WebAnswer::State WebAnswer::end() {
  if (state_ != State::more) return state_;
  if (part_ == Part::endless)
    state_ = State::done;
  else
    wrong(part_ == Part::status && rest_.empty() ? "there is no answer" : "the answer ends early");
  return state_;
}

// False: it takes more bytes.
bool WebAnswer::step() {
  std::string_view line;
  switch (part_) {
    case Part::sized:
      if (!take_body(left_)) return false;
      if (left_ == 0) state_ = State::done;
      return true;
    case Part::endless:
      return take_body(rest_.size());
    case Part::chunk:
      if (!take_body(left_)) return false;
      if (left_ == 0) part_ = Part::chunk_end;
      return true;
    default:
      break;
  }
  if (!next_line(line)) return false;
  switch (part_) {
    case Part::status:
      status_line(line);
      break;
    case Part::fields:
      if (line.empty())
        head_ends();
      else
        field(line);
      break;
    case Part::chunk_size:
      chunk_begins(line);
      break;
    case Part::chunk_end:
      part_ = Part::chunk_size;
      if (!line.empty()) wrong("a part of the answer is longer than it says");
      break;
    default:  // what follows the last chunk says nothing to us
      if (line.empty()) state_ = State::done;
      break;
  }
  return true;
}

bool WebAnswer::next_line(std::string_view& line) {
  const size_t end = rest_.find('\n', at_);
  const size_t size = std::min(end, rest_.size()) - at_;
  if (head_size_ + size > kMaxHead) {
    too_large_ = true;
    wrong("the head of the answer is too large");
    return false;
  }
  if (end == std::string::npos) return false;
  line = std::string_view(rest_).substr(at_, size);
  if (line.ends_with('\r')) line.remove_suffix(1);
  at_ = end + 1;
  // Chunks may be as many as they like: their bodies are bounded.
  if (part_ != Part::chunk_size && part_ != Part::chunk_end) head_size_ += size + 1;
  return true;
}

void WebAnswer::status_line(std::string_view line) {
  size_t status = 0;
  if (!line.starts_with("HTTP/1.") || line.size() < 12 || line[8] != ' ' ||
      !read_number(line.substr(9, 3), 10, status))
    return wrong("the answer is no HTTP");
  status_ = static_cast<int>(status);
  part_ = Part::fields;
}

void WebAnswer::field(std::string_view line) {
  const size_t colon = line.find(':');
  if (colon == std::string_view::npos || colon == 0 || line.front() == ' ' || line.front() == '\t')
    return wrong("the head of the answer is no HTTP");
  const std::string_view name = line.substr(0, colon), value = net::trim(line.substr(colon + 1));
  if (net::equals_ignoring_case(name, "Location")) {
    location_ = value;
  } else if (net::equals_ignoring_case(name, "Content-Length")) {
    const size_t before = left_;
    if (!read_number(value, 10, left_) || (has_size_ && left_ != before))
      return wrong("the answer has a wrong Content-Length");
    has_size_ = true;
  } else if (net::equals_ignoring_case(name, "Transfer-Encoding")) {
    chunked_ = net::equals_ignoring_case(value, "chunked");
    encoded_ = encoded_ || !chunked_;
  } else if (net::equals_ignoring_case(name, "Content-Encoding")) {
    encoded_ = encoded_ || !net::equals_ignoring_case(value, "identity");
  }
}

void WebAnswer::head_ends() {
  // "Early hints" and the like come before the answer.
  if (status_ < kGood) {
    part_ = Part::status;
    has_size_ = chunked_ = encoded_ = false;
    left_ = 0;
  } else if (status_ != kGood) {
    state_ = State::done;
  } else if (encoded_) {
    wrong("the answer is compressed, which was not asked for");
  } else if (chunked_) {
    part_ = Part::chunk_size;
  } else if (has_size_) {
    part_ = Part::sized;
    if (left_ > max_body_) take_body(left_);
    if (left_ == 0) state_ = State::done;
  } else {
    part_ = Part::endless;
  }
}

void WebAnswer::chunk_begins(std::string_view line) {
  if (!read_number(net::trim(line.substr(0, line.find(';'))), 16, left_))
    return wrong("a part of the answer has no size");
  part_ = left_ == 0 ? Part::trailer : Part::chunk;
  if (left_ > max_body_) take_body(left_);
}

// False: there is nothing to take.
bool WebAnswer::take_body(size_t most) {
  const size_t size = std::min(most, rest_.size() - at_);
  // The announced length counts, too: it would be read in vain.
  if ((part_ == Part::endless ? size : left_) > max_body_ - body_.size()) {
    too_large_ = true;
    wrong("the answer is larger than " + std::to_string(max_body_) + " bytes");
    return false;
  }
  if (size == 0) return false;
  body_.append(rest_, at_, size);
  at_ += size;
  if (part_ != Part::endless) left_ -= size;
  return true;
}

void WebAnswer::wrong(std::string fault) {
  state_ = State::wrong;
  fault_ = std::move(fault);
}

}  // namespace pipit::web
