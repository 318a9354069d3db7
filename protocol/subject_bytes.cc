#include "protocol/subject_bytes.h"

#include <cstddef>
#include <cstdint>

#include "protocol/ascii.h"
#include "protocol/utf8.h"

namespace pipit::proto {
namespace {

// The size of the first character of `text`; 0 if it is not portable.
size_t portable_character_size(std::string_view text) {
  const auto byte = static_cast<uint8_t>(text.front());
  if (byte >= 0x80) return utf8_sequence_size(text);
  return byte < ' ' || byte == 0x7f ? 0 : 1;
}

// Unicode's White_Space beyond ASCII, and the byte order mark.
bool is_unicode_space(uint32_t rune) {
  return rune == 0x85 || rune == 0xA0 || rune == 0x1680 || (rune >= 0x2000 && rune <= 0x200A) ||
         rune == 0x2028 || rune == 0x2029 || rune == 0x202F || rune == 0x205F || rune == 0x3000 ||
         rune == 0xFEFF;
}

bool is_portable_text(std::string_view text, bool allows_spaces) {
  while (!text.empty()) {
    const size_t size = portable_character_size(text);
    if (size == 0) return false;
    if (size > 1 && !allows_spaces && is_unicode_space(decode_utf8(text.substr(0, size))))
      return false;
    text.remove_prefix(size);
  }
  return true;
}

}  // namespace

bool is_portable_subject(std::string_view subject) { return is_portable_text(subject, true); }

bool is_portable_reply(std::string_view reply) { return is_portable_text(reply, false); }

std::string with_escaped_returns(std::string_view text) {
  std::string out;
  for (; !text.empty(); text.remove_prefix(1)) {
    if (text.front() == '\r' && !text.starts_with("\r\n"))
      append_percent_escape(out, '\r');
    else
      out += text.front();
  }
  return out;
}

std::string portable_subject(std::string_view subject) {
  std::string out;
  while (!subject.empty()) {
    const size_t size = portable_character_size(subject);
    if (size == 0) append_percent_escape(out, subject.front());
    out += subject.substr(0, size);
    subject.remove_prefix(size == 0 ? 1 : size);
  }
  return out;
}

}  // namespace pipit::proto
