// Characters as far as ASCII goes, without a look at the locale.
#pragma once
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

namespace pipit::proto {

constexpr bool is_digit(char c) { return c >= '0' && c <= '9'; }
constexpr bool is_blank(char c) { return c == ' ' || c == '\t'; }

// What is no letter stays as it is.
constexpr char lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c; }

inline std::string lowered(std::string_view text) {
  std::string out(text);
  std::transform(out.begin(), out.end(), out.begin(), lower);
  return out;
}

// Returns -1 if `c` is not a hexadecimal digit.
constexpr int hex_value(char c) {
  if (is_digit(c)) return c - '0';
  return lower(c) >= 'a' && lower(c) <= 'f' ? lower(c) - 'a' + 10 : -1;
}

// The byte that the first two characters of `text` stand for, if they are hexadecimal digits.
constexpr std::optional<char> hex_byte(std::string_view text) {
  if (text.size() < 2 || hex_value(text[0]) < 0 || hex_value(text[1]) < 0) return std::nullopt;
  return static_cast<char>(hex_value(text[0]) * 16 + hex_value(text[1]));
}

// Decodes escapes such as %41 in a component of a URL. Returns nullopt for an invalid escape.
inline std::optional<std::string> url_decoded(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); i += text[i] == '%' ? 3U : 1U) {
    const std::optional<char> c = text[i] == '%' ? hex_byte(text.substr(i + 1)) : text[i];
    if (!c) return std::nullopt;
    out += *c;
  }
  return out;
}

// Appends "%XX", with upper-case digits.
inline void append_percent_escape(std::string& out, char c) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  const auto byte = static_cast<unsigned char>(c);
  out += {'%', kDigits[byte >> 4U], kDigits[byte & 0x0fU]};
}

inline constexpr std::string_view kWhitespace = " \t\r\n\v\f";

// The text without whitespace at its ends.
constexpr std::string_view trimmed(std::string_view text) {
  const size_t begin = text.find_first_not_of(kWhitespace);
  if (begin == text.npos) return {};
  return text.substr(begin, text.find_last_not_of(kWhitespace) - begin + 1);
}

}  // namespace pipit::proto
