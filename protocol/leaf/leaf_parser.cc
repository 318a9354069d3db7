#include "protocol/leaf/leaf_parser.h"

#include <algorithm>

#include "protocol/ascii.h"
#include "protocol/limits.h"
#include "protocol/subject_bytes.h"

namespace pipit::proto {
namespace {

std::string_view without_blanks(std::string_view text) {
  while (!text.empty() && is_blank(text.front())) text.remove_prefix(1);
  while (!text.empty() && is_blank(text.back())) text.remove_suffix(1);
  return text;
}

// Removes and returns the first word of `text`, which is empty if there is none.
std::string_view first_word(std::string_view& text) {
  text = without_blanks(text);
  size_t size = 0;
  while (size < text.size() && !is_blank(text[size])) ++size;
  const std::string_view word = text.substr(0, size);
  text.remove_prefix(size);
  return word;
}

std::string_view last_word(std::string_view& text) {
  text = without_blanks(text);
  size_t begin = text.size();
  while (begin > 0 && !is_blank(text[begin - 1])) --begin;
  const std::string_view word = text.substr(begin);
  text.remove_suffix(word.size());
  return word;
}

bool read_leaf_size(std::string_view digits, uint32_t& out) {
  if (digits.empty() || digits.size() > kMaxSizeDigits) return false;
  out = 0;
  for (const char c : digits) {
    if (c < '0' || c > '9') return false;
    out = out * 10 + static_cast<uint32_t>(c - '0');
  }
  return true;
}

// `verb` is in lower case.
bool takes_verb(std::string_view& line, std::string_view verb) {
  if (line.size() < verb.size()) return false;
  for (size_t i = 0; i < verb.size(); ++i)
    if (lower(line[i]) != verb[i]) return false;
  if (line.size() > verb.size() && !is_blank(line[verb.size()])) return false;
  line.remove_prefix(verb.size());
  return true;
}

}  // namespace

LeafEvent LeafParser::next(std::string_view& bytes) {
  if (failed_) return LeafEvent::fault;
  const size_t line_end = bytes.find('\n', scanned_);
  if (const size_t size = std::min(line_end, bytes.size()); size > max_line_) {
    std::string_view line = bytes;
    args_.too_long = size > max_connect_line_ || !takes_verb(line, "connect");
    if (args_.too_long) return fail();
  }
  if (line_end == bytes.npos) {
    scanned_ = bytes.size();
    return LeafEvent::need_more;
  }
  std::string_view line = bytes.substr(0, line_end);
  if (!line.empty() && line.back() == '\r') line.remove_suffix(1);
  const LeafEvent event = read_line(line);
  if (event == LeafEvent::fault) return event;
  if (event != LeafEvent::message) {
    scanned_ = 0;
    bytes.remove_prefix(line_end + 1);
    return event;
  }
  // The line is parsed again when more bytes arrive, because the buffer may have moved.
  operation_size_ = line_end + 1 + args_.size + 2;
  if (bytes.size() < operation_size_) {
    scanned_ = line_end;
    return LeafEvent::payload_pending;
  }
  if (bytes.substr(operation_size_ - 2, 2) != "\r\n") return fail();
  args_.message.payload = bytes.substr(line_end + 1, args_.size);
  bytes.remove_prefix(operation_size_);
  scanned_ = 0;
  return event;
}

LeafEvent LeafParser::read_line(std::string_view line) {
  if (of_client_ ? takes_verb(line, "msg") : takes_verb(line, "lmsg"))
    return read_message(line, false) ? LeafEvent::message : fail();
  if (takes_verb(line, "hmsg")) return read_message(line, true) ? LeafEvent::message : fail();
  if (takes_verb(line, "ls+")) return read_interest(line, true);
  if (takes_verb(line, "ls-")) return read_interest(line, false);
  if (takes_verb(line, "ping")) return LeafEvent::ping;
  if (takes_verb(line, "pong")) return LeafEvent::pong;
  if (takes_verb(line, "+ok")) return LeafEvent::ok;
  args_.text = {};
  const auto with_text = [&](LeafEvent event) {
    args_.text = without_blanks(line);
    return event;
  };
  if (takes_verb(line, "-err")) return with_text(LeafEvent::err);
  if (takes_verb(line, "info")) return with_text(LeafEvent::info);
  if (takes_verb(line, "connect")) return with_text(LeafEvent::connect);
  return fail();
}

LeafEvent LeafParser::read_interest(std::string_view rest, bool begins) {
  args_.subject = first_word(rest);
  args_.queue = first_word(rest);
  const std::string_view weight = first_word(rest);
  const bool complete = !begins || args_.queue.empty() || !weight.empty();
  if (args_.subject.empty() || !complete || !without_blanks(rest).empty()) return fail();
  // As in nats-server, a weight that is not a number counts as one member.
  if (!read_leaf_size(weight, args_.weight) || args_.weight == 0) args_.weight = 1;
  return begins ? LeafEvent::interest : LeafEvent::no_interest;
}

bool LeafParser::read_message(std::string_view rest, bool with_headers) {
  Message& m = args_.message;
  m = {};
  args_.groups = {};
  args_.has_carriage_return = !of_client_ && has_carriage_return(rest);
  m.subject = first_word(rest);
  m.size_text = last_word(rest);
  if (with_headers) m.header_size_text = last_word(rest);
  if (m.subject.empty() || !read_leaf_size(m.size_text, args_.size)) return false;
  if (with_headers &&
      (!read_leaf_size(m.header_size_text, m.header_size) || m.header_size > args_.size))
    return false;
  if (of_client_) {
    args_.sid = first_word(rest);
    m.reply = first_word(rest);
    return !args_.sid.empty() && without_blanks(rest).empty();
  }
  const std::string_view mark = first_word(rest);
  rest = without_blanks(rest);
  if (rest.empty()) {
    m.reply = mark;
    return true;
  }
  if (mark == "+")
    m.reply = first_word(rest);
  else if (mark != "|")
    return false;
  args_.groups = without_blanks(rest);
  return true;
}

}  // namespace pipit::proto
