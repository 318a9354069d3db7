#include "protocol/json_reader.h"

#include <charconv>

#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "protocol/utf8.h"

namespace pipit::proto {
namespace {

constexpr std::string_view kReplacement = "\xEF\xBF\xBD";

uint32_t read_hex4(std::string_view digits) {
  uint32_t value = 0;
  std::from_chars(digits.data(), digits.data() + 4, value, 16);
  return value;
}

// An escape at the front of `text`, which starts with '\\'; returns its size.
size_t append_unescaped(std::string& out, std::string_view text) {
  constexpr std::string_view kLetters = "bfnrt", kMeant = "\b\f\n\r\t";
  if (text[1] != 'u') {
    const size_t i = kLetters.find(text[1]);
    out += i == std::string_view::npos ? text[1] : kMeant[i];
    return 2;
  }
  const uint32_t unit = read_hex4(text.substr(2));
  if (unit >= 0xD800 && unit < 0xDC00 && text.size() >= 12 && text.substr(6, 2) == "\\u") {
    const uint32_t low = read_hex4(text.substr(8));
    if (low >= 0xDC00 && low < 0xE000) {
      append_utf8(out, 0x10000 + ((unit - 0xD800) << 10) + (low - 0xDC00));
      return 12;
    }
  }
  if (unit >= 0xD800 && unit < 0xE000) {
    out += kReplacement;
  } else {
    append_utf8(out, unit);
  }
  return 6;
}

template <class Integer>
bool parse_whole(std::string_view digits, Integer& out) {
  Integer value = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (error != std::errc() || end != digits.data() + digits.size()) return false;
  out = value;
  return true;
}

std::string cannot_unmarshal(std::string_view found, std::string_view place,
                             std::string_view type) {
  std::string text = "json: cannot unmarshal ";
  return text.append(found).append(" into ").append(place).append(" of type ").append(type);
}

}  // namespace

char JsonReader::peek() {
  while (is_json_blank(text_[at_])) ++at_;
  return text_[at_];
}

bool JsonReader::is_null() { return peek() == 'n'; }

bool JsonReader::take_literal_null() {
  if (!is_null()) return false;
  at_ += 4;
  return true;
}

// Past the value that is due, however deep.
void JsonReader::skip() {
  size_t depth = 0;
  do {
    const char c = peek();
    if (c == '"') {
      for (++at_; text_[at_] != '"'; ++at_)
        if (text_[at_] == '\\') ++at_;
      ++at_;
    } else if (c == '{' || c == '[') {
      ++depth;
      ++at_;
    } else if (c == '}' || c == ']') {
      --depth;
      ++at_;
    } else if (c == ',' || c == ':') {
      ++at_;
    } else {
      while (at_ < text_.size() && !is_json_blank(text_[at_]) &&
             std::string_view(",:]}").find(text_[at_]) == std::string_view::npos)
        ++at_;
    }
  } while (depth > 0);
}

std::string_view JsonReader::raw() {
  peek();
  const size_t start = at_;
  skip();
  return text_.substr(start, at_ - start);
}

void JsonReader::abort(std::string fault) {
  if (fault_.empty()) fault_ = std::move(fault);
  aborted_ = true;
}

// Returns a path such as ".sources.1.name", with names escaped as in a JSON pointer. It reads the text
// again, so that requests without a fault do not have to track their position.
std::string JsonReader::path_to(size_t at) const {
  JsonReader walk(text_, false);
  std::string path, name;
  for (char bracket = walk.peek(); walk.at_ < at && (bracket == '[' || bracket == '{');
       bracket = walk.peek()) {
    size_t start = ++walk.at_;
    for (size_t index = 0; walk.at_ <= at; ++index) {
      if (!(bracket == '[' ? walk.next_element() : walk.next_member(name))) return path;
      if (bracket == '[') name = std::to_string(index);
      start = walk.at_;
      walk.skip();
    }
    walk.at_ = start;
    path += '.';
    for (const char c : name) {
      path += c == '/' ? '~' : c;
      if (c == '~' || c == '/') path += c == '~' ? '0' : '1';
    }
  }
  return path;
}

void JsonReader::mismatch(std::string_view found, std::string_view type, size_t at) {
  if (!fault_.empty()) return;
  const std::string path = path_to(at);
  std::string place = "Go value";
  if (!path.empty()) {
    // Go takes any path that ends with a number for that of an element.
    const bool is_element = path.back() != '.' && path[path.find_last_not_of("0123456789")] == '.';
    place.assign(is_element ? "" : "Go struct field ").append(root_).append(path);
  }
  fault_ = cannot_unmarshal(found, place, type);
}

void JsonReader::unknown_member(std::string_view name) {
  if (strict_ && fault_.empty()) fault_ = "json: unknown field " + quoted(name);
}

namespace {

// What Go calls a value that begins like this.
std::string_view kind(char c) {
  switch (c) {
    case '{':
      return "object";
    case '[':
      return "array";
    case '"':
      return "string";
    case 't':
    case 'f':
      return "bool";
    default:
      return "number";
  }
}

}  // namespace

bool JsonReader::number(std::string_view& digits, std::string_view type) {
  if (take_literal_null()) return false;
  const std::string_view found = kind(peek());
  if (found == "number") {
    digits = raw();
    return true;
  }
  mismatch(found, type, at_);
  skip();
  return false;
}

void JsonReader::read(bool& out) {
  if (take_literal_null()) return;
  const char c = peek();
  if (kind(c) == "bool") {
    out = c == 't';
  } else {
    mismatch(kind(c), "bool", at_);
  }
  skip();
}

void JsonReader::read(std::string& out) {
  if (std::optional<std::string> text = string_of("string")) out = *std::move(text);
}

std::optional<std::string> JsonReader::string_of(std::string_view type) {
  if (take_literal_null()) return std::nullopt;
  const char c = peek();
  if (c == '"') return string();
  mismatch(kind(c), type, at_);
  skip();
  return std::nullopt;
}

std::optional<std::string> JsonReader::string_or_abort() {
  if (take_literal_null()) return std::string();
  if (peek() == '"') return string();
  abort(cannot_unmarshal(kind(peek()), "Go value", "string"));
  return std::nullopt;
}

void JsonReader::read(int64_t& out, std::string_view type) {
  std::string_view digits;
  if (number(digits, type) && !parse_whole(digits, out))
    mismatch("number " + std::string(digits), type, at_ - 1);
}

void JsonReader::read(int32_t& out) {
  std::string_view digits;
  if (number(digits, "int32") && !parse_whole(digits, out))
    mismatch("number " + std::string(digits), "int32", at_ - 1);
}

void JsonReader::read(uint64_t& out) {
  std::string_view digits;
  if (number(digits, "uint64") && !parse_whole(digits, out))
    mismatch("number " + std::string(digits), "uint64", at_ - 1);
}

template <class T>
void JsonReader::read_list(std::vector<T>& out) {
  if (take_literal_null()) {
    out.clear();
    return;
  }
  if (!begin('[', "string", "[]")) return;
  size_t count = 0;
  for (; next_element(); ++count) {
    if (count == kJsonElementsMax) return abort("too many elements in an array");
    if (count == out.size()) out.emplace_back();
    read(out[count]);
  }
  out.resize(count);
}

void JsonReader::read(std::vector<std::string>& out) { read_list(out); }
void JsonReader::read(std::vector<JsonText>& out) { read_list(out); }

void JsonReader::read(std::vector<int64_t>& out, std::string_view type) {
  if (take_literal_null()) {
    out.clear();
    return;
  }
  if (!begin('[', type, "[]")) return;
  size_t count = 0;
  for (; next_element(); ++count) {
    if (count == kJsonElementsMax) return abort("too many elements in an array");
    if (count == out.size()) out.emplace_back();
    read(out[count], type);
  }
  out.resize(count);
}

bool JsonReader::begin(char bracket, std::string_view type, std::string_view prefix) {
  const char c = peek();
  if (c == bracket) {
    ++at_;
    return true;
  }
  mismatch(kind(c), std::string(prefix) += type, at_);
  skip();
  return false;
}

bool JsonReader::next_element() {
  if (peek() == ',') ++at_;
  if (peek() != ']') return true;
  ++at_;
  return false;
}

bool JsonReader::next_member(std::string& name) {
  if (peek() == ',') ++at_;
  if (peek() == '}') {
    ++at_;
    return false;
  }
  name = string();
  peek();
  ++at_;  // ':'
  return true;
}

std::string JsonReader::string() {
  std::string out;
  for (++at_; text_[at_] != '"';) {
    const std::string_view rest = text_.substr(at_);
    if (rest[0] == '\\') {
      at_ += append_unescaped(out, rest);
      continue;
    }
    const size_t size = utf8_sequence_size(rest);
    out += size == 0 ? kReplacement : rest.substr(0, size);
    at_ += size == 0 ? 1 : size;
  }
  ++at_;
  return out;
}

// Without case, which folds two letters outside ASCII as well. Requires: `name` is lower case.
bool JsonReader::same_name(std::string_view found, std::string_view name) {
  for (const char expected : name) {
    if (found.empty()) return false;
    size_t used = 1;
    char c = lower(found[0]);
    if (found.starts_with("\xC5\xBF")) {  // long s
      c = 's';
      used = 2;
    } else if (found.starts_with("\xE2\x84\xAA")) {  // Kelvin sign
      c = 'k';
      used = 3;
    }
    if (c != expected) return false;
    found.remove_prefix(used);
  }
  return found.empty();
}

}  // namespace pipit::proto
