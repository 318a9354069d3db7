#include "server/files/config_encoding.h"

#include <cstdint>
#include <cstdio>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/utf8.h"

namespace pipit {
namespace {

constexpr uint32_t kByteOrderMark = 0xFEFF;

// 0 if `text` is empty or does not begin with UTF-8.
uint32_t first_character(std::string_view text, size_t& size) {
  size = text.empty() ? 0 : proto::utf8_sequence_size(text);
  return size == 0 ? 0 : proto::decode_utf8(text.substr(0, size));
}

// The Unicode characters that Go, and therefore nats-server, treats as whitespace.
bool is_foreign_blank(uint32_t c) {
  return c == 0x0B || c == 0x0C || c == 0x85 || c == 0xA0 || c == 0x1680 ||
         (c >= 0x2000 && c <= 0x200A) || c == 0x2028 || c == 0x2029 || c == 0x202F || c == 0x205F ||
         c == 0x3000 || c == kByteOrderMark;
}

std::string from_utf16(std::string_view bytes, bool little, std::string& text) {
  const auto unit = [&](size_t i) {
    const auto first = static_cast<unsigned char>(bytes[i]);
    const auto second = static_cast<unsigned char>(bytes[i + 1]);
    return little ? uint32_t{first} | uint32_t{second} << 8
                  : uint32_t{second} | uint32_t{first} << 8;
  };
  if (bytes.size() % 2 != 0) return "the file is UTF-16 and ends in the middle of a character";
  for (size_t i = 0; i < bytes.size(); i += 2) {
    uint32_t c = unit(i);
    if (c >= 0xD800 && c < 0xE000) {
      const uint32_t low = c < 0xDC00 && i + 2 < bytes.size() ? unit(i + 2) : 0;
      if (low < 0xDC00 || low >= 0xE000)
        return "the file is UTF-16 and contains an unpaired surrogate";
      c = 0x10000 + ((c - 0xD800) << 10) + (low - 0xDC00);
      i += 2;
    }
    proto::append_utf8(text, c);
  }
  return {};
}

void end_lines_with_newlines(std::string& text) {
  if (text.find('\r') == std::string::npos) return;
  size_t out = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\r' && i + 1 < text.size() && text[i + 1] == '\n') continue;
    text[out++] = text[i] == '\r' ? '\n' : text[i];
  }
  text.resize(out);
}

}  // namespace

std::string decode_config(std::string given, std::string& text) {
  using namespace std::string_view_literals;
  std::string_view bytes = given;
  text.clear();
  if (bytes.starts_with("\xFF\xFE\0\0"sv) || bytes.starts_with("\0\0\xFE\xFF"sv))
    return "the file is UTF-32; save it as UTF-8";
  // Configurations contain no NUL, so one next to the first character indicates UTF-16 without a
  // byte-order mark.
  const bool unmarked = bytes.size() >= 2 && (bytes[0] == '\0') != (bytes[1] == '\0');
  const bool little = bytes.starts_with("\xFF\xFE") || (unmarked && bytes[1] == '\0');
  if (little || unmarked || bytes.starts_with("\xFE\xFF")) {
    if (!unmarked) bytes.remove_prefix(2);
    if (std::string fault = from_utf16(bytes, little, text); !fault.empty()) return fault;
  } else {
    if (bytes.starts_with("\xEF\xBB\xBF")) given.erase(0, 3);
    text = std::move(given);
  }
  end_lines_with_newlines(text);
  return {};
}

size_t config_blank(std::string_view text) {
  if (text.empty()) return 0;
  if (proto::is_blank(text[0])) return 1;
  size_t size = 0;
  return is_foreign_blank(first_character(text, size)) ? size : 0;
}

bool is_curly_quote(std::string_view text) {
  size_t size = 0;
  const uint32_t c = first_character(text, size);
  return (c >= 0x2018 && c <= 0x201F) || c == 0xAB || c == 0xBB;
}

std::string character_fault(std::string_view text, size_t& size) {
  if (text[0] == '\0') return "the file contains a NUL byte";
  size = proto::utf8_sequence_size(text);
  if (size != 0) return {};
  char byte[8];
  std::snprintf(byte, sizeof byte, "0x%02X", static_cast<unsigned char>(text[0]));
  return "the byte " + std::string(byte) +
         " is not UTF-8: the file is in another encoding, such as Windows-1252; save it as UTF-8";
}

std::string hidden_character(std::string_view text) {
  size_t size = 0;
  const uint32_t c = first_character(text, size);
  const bool hidden = is_foreign_blank(c) || c == 0xAD || (c >= 0x200B && c <= 0x200F) ||
                      (c >= 0x202A && c <= 0x202E) || (c >= 0x2060 && c <= 0x206F);
  if (!hidden) return {};
  char name[12];
  std::snprintf(name, sizeof name, "U+%04X", static_cast<unsigned>(c));
  return name;
}

}  // namespace pipit
