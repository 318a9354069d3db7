#include "protocol/quote.h"

#include <cstdint>

#include "protocol/utf8.h"

namespace pipit::proto {
namespace {

void append_hex(std::string& out, uint32_t value, int digits) {
  for (int shift = (digits - 1) * 4; shift >= 0; shift -= 4)
    out += "0123456789abcdef"[value >> shift & 0xF];
}

// Go's unicode.IsPrint without its table of unassigned letters: those count as printable here.
bool is_printable(uint32_t rune) {
  if (rune < 0x20 || (rune >= 0x7F && rune <= 0xA0) || rune == 0xAD) return false;
  const bool blank = rune == 0x1680 || (rune >= 0x2000 && rune <= 0x200F) || rune == 0x3000;
  const bool format = (rune >= 0x2028 && rune <= 0x202F) || (rune >= 0x205F && rune <= 0x206F) ||
                      rune == 0xFEFF || (rune >= 0xFFF0 && rune <= 0xFFFB);
  const bool own_use = (rune >= 0xE000 && rune <= 0xF8FF) || rune >= 0xE0000;
  return !blank && !format && !own_use && (rune & 0xFFFE) != 0xFFFE;
}

// One character between quotes of the kind `quote`.
void append_character(std::string& out, std::string_view sequence, char quote) {
  const uint32_t rune = decode_utf8(sequence);
  if (sequence[0] == quote || sequence[0] == '\\') {
    out += '\\';
    out += sequence[0];
  } else if (is_printable(rune)) {
    out += sequence;
  } else if (rune >= 7 && rune <= 13) {
    out += '\\';
    out += "abtnvfr"[rune - 7];
  } else if (rune < 0x80) {
    out += "\\x";
    append_hex(out, rune, 2);
  } else if (rune < 0x10000) {
    out += "\\u";
    append_hex(out, rune, 4);
  } else {
    out += "\\U";
    append_hex(out, rune, 8);
  }
}

}  // namespace

void append_escaped(std::string& out, std::string_view text, char quote) {
  while (!text.empty()) {
    const size_t size = utf8_sequence_size(text);
    if (size == 0) {
      out += "\\x";
      append_hex(out, static_cast<unsigned char>(text[0]), 2);
    } else {
      append_character(out, text.substr(0, size), quote);
    }
    text.remove_prefix(size == 0 ? 1 : size);
  }
}

void append_quoted(std::string& out, std::string_view text) {
  out += '"';
  append_escaped(out, text);
  out += '"';
}

std::string abridged(std::string_view text) {
  size_t size = 200;
  if (text.size() <= size) return std::string(text);
  while (size > 0 && (static_cast<unsigned char>(text[size]) & 0xC0U) == 0x80) --size;
  return std::string(text.substr(0, size)) + "...";
}

std::string quoted(std::string_view text) {
  std::string out;
  append_quoted(out, text);
  return out;
}

}  // namespace pipit::proto
