#include "protocol/json_syntax.h"

#include <algorithm>

#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "protocol/utf8.h"

namespace pipit::proto {
namespace {

using End = JsonScan::End;

constexpr bool is_hex(char c) {
  return is_digit(c) || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
}

// A byte that is not UTF-8 counts as one character.
std::string_view first_character(std::string_view text) {
  return text.substr(0, std::max<size_t>(utf8_sequence_size(text), 1));
}

// Walks over `text`; each function returns false once `scan` says how it ended.
class Scanner {
 public:
  explicit Scanner(std::string_view text) : text_(text) {}
  JsonScan run();

 private:
  bool fault(std::string_view context) {
    const std::string_view character = first_character(text_.substr(at_));
    scan_ = {End::fault, at_ + character.size() - 1, invalid_character(character, context)};
    return false;
  }
  bool invalid_escape(size_t start, size_t size);
  // Is there a byte at `at_`?
  bool more() {
    if (at_ < text_.size()) return true;
    scan_ = {End::truncated, at_, {}};
    return false;
  }
  void skip_blanks() {
    while (at_ < text_.size() && is_json_blank(text_[at_])) ++at_;
  }
  bool next_token() {
    skip_blanks();
    return more();
  }
  bool open(char bracket);
  bool begin_value(bool& complete);
  bool after_value();
  bool member_name();
  bool string();
  bool number();
  bool digits();
  bool word(std::string_view rest, std::string_view name);

  std::string_view text_;
  size_t at_ = 0;
  std::string open_;  // brackets that wait for their partner
  JsonScan scan_;
};

bool Scanner::open(char bracket) {
  if (open_.size() == kJsonDepthMax) {
    scan_ = {End::fault, at_, "exceeded max depth"};
    return false;
  }
  open_ += bracket;
  ++at_;
  return true;
}

// Up to the first nested value, or to the end of the value: then `complete`.
bool Scanner::begin_value(bool& complete) {
  if (!next_token()) return false;
  complete = true;
  switch (text_[at_]) {
    case '{':
      if (!open('{') || !next_token()) return false;
      if (text_[at_] != '}') {
        complete = false;
        return member_name();
      }
      open_.pop_back();
      ++at_;
      return true;
    case '[':
      if (!open('[') || !next_token()) return false;
      if (text_[at_] != ']') {
        complete = false;
        return true;
      }
      open_.pop_back();
      ++at_;
      return true;
    case '"':
      return string();
    case 't':
      return word("rue", "true");
    case 'f':
      return word("alse", "false");
    case 'n':
      return word("ull", "null");
    default:
      if (text_[at_] == '-' || is_digit(text_[at_])) return number();
      return fault("looking for beginning of value");
  }
}

// Closes brackets until another value is due or none is open.
bool Scanner::after_value() {
  while (!open_.empty()) {
    if (!next_token()) return false;
    const bool object = open_.back() == '{';
    const char c = text_[at_];
    if (c == ',') {
      ++at_;
      return !object || (next_token() && member_name());
    }
    if (c != (object ? '}' : ']'))
      return fault(object ? "after object key:value pair" : "after array element");
    open_.pop_back();
    ++at_;
  }
  return true;
}

bool Scanner::member_name() {
  if (text_[at_] != '"') return fault("looking for beginning of object key string");
  if (!string() || !next_token()) return false;
  if (text_[at_] != ':') return fault("after object key");
  ++at_;
  return true;
}

bool Scanner::invalid_escape(size_t start, size_t size) {
  const std::string_view escape = text_.substr(start, size);
  // Go uses backquotes if every character is visible, and is not itself a backquote.
  bool is_visible = escape.find_first_of("` ") == std::string_view::npos;
  for (std::string_view rest = escape; is_visible && !rest.empty();) {
    const std::string_view character = first_character(rest);
    std::string shown;
    append_escaped(shown, character, '`');
    is_visible = character == "\\" || (shown == character && character != "\xEF\xBF\xBD");
    rest.remove_prefix(character.size());
  }
  std::string text = "invalid escape sequence ";
  if (is_visible)
    text.append("`").append(escape).append("`");
  else
    append_quoted(text, escape);
  scan_ = {End::fault, start + escape.size() - 1, text + " in string"};
  return false;
}

bool Scanner::string() {
  for (++at_; more(); ++at_) {
    const char c = text_[at_];
    if (c == '"') {
      ++at_;
      return true;
    }
    if (static_cast<unsigned char>(c) < 0x20) return fault("in string");
    if (c != '\\') continue;
    const size_t start = at_++;
    if (!more()) return false;
    if (std::string_view("bfnrt\\/\"").find(text_[at_]) != std::string_view::npos) continue;
    if (text_[at_] != 'u') return invalid_escape(start, 2);
    for (int i = 0; i < 4; ++i) {
      ++at_;
      if (!more()) return false;
      if (!is_hex(text_[at_])) return invalid_escape(start, 6);
    }
  }
  return false;
}

// One digit and all that follow it.
bool Scanner::digits() {
  if (!more()) return false;
  if (!is_digit(text_[at_])) return fault("in numeric literal");
  while (at_ < text_.size() && is_digit(text_[at_])) ++at_;
  return true;
}

bool Scanner::number() {
  const auto at = [this](std::string_view any) {
    return at_ < text_.size() && any.find(text_[at_]) != std::string_view::npos;
  };
  if (at("-")) ++at_;
  if (at("0")) {
    ++at_;
  } else if (!digits()) {
    return false;
  }
  if (at(".")) {
    ++at_;
    if (!digits()) return false;
  }
  if (at("eE")) {
    ++at_;
    if (at("+-")) ++at_;
    if (!digits()) return false;
  }
  return true;
}

bool Scanner::word(std::string_view rest, std::string_view name) {
  for (const char expected : rest) {
    ++at_;
    if (!more()) return false;
    if (text_[at_] == expected) continue;
    std::string context = "in literal ";
    context += name;
    context += " (expecting '";
    context += expected;
    return fault(context + "')");
  }
  ++at_;
  return true;
}

JsonScan Scanner::run() {
  skip_blanks();
  if (at_ == text_.size()) return {End::blank, at_, {}};
  do {
    bool complete = false;
    if (!begin_value(complete) || (complete && !after_value())) return scan_;
  } while (!open_.empty());
  return {End::value, at_, {}};
}

}  // namespace

JsonScan scan_json(std::string_view text) { return Scanner(text).run(); }

std::string invalid_character(std::string_view text, std::string_view context) {
  std::string out = "invalid character '";
  append_escaped(out, first_character(text), '\'');
  out += "' ";
  out += context;
  return out;
}

}  // namespace pipit::proto
