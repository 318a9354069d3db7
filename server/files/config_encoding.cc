#include "server/files/config_encoding.h"

#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <stdexcept>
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
  if (bytes.size() % 2 != 0) return "the file is UTF-16 and ends in the middle of a character";
  std::u16string units;
  for (size_t i = 0; i < bytes.size(); i += 2) {
    const auto high = static_cast<unsigned char>(bytes[little ? i + 1 : i]);
    const auto low = static_cast<unsigned char>(bytes[little ? i : i + 1]);
    units += static_cast<char16_t>(high * 256 + low);
  }
  try {
    // The standard library's only converter that needs no locale.
    const std::u8string converted = std::filesystem::path(units).u8string();
    text.assign(converted.begin(), converted.end());
  } catch (const std::runtime_error&) {
    return "the file is UTF-16 and contains an unpaired surrogate";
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
  const bool little = bytes.starts_with("\xFF\xFE");
  if (little || bytes.starts_with("\xFE\xFF")) {
    if (std::string fault = from_utf16(bytes.substr(2), little, text); !fault.empty()) return fault;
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
  if (text[0] == '\0')
    return "the file contains a NUL byte; if it is UTF-16 without a byte-order mark, save it as "
           "UTF-8";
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
