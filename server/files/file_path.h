// Path string functions. On Windows they also handle backslashes and drive letters.
#pragma once
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <string_view>

#include "protocol/utf8.h"

namespace pipit {

inline constexpr bool kWindowsPaths = std::filesystem::path::preferred_separator == '\\';

// Returns the position of the last separator, or npos if `path` has no directory part.
constexpr size_t last_separator(std::string_view path) {
  return path.find_last_of(kWindowsPaths ? "/\\" : "/");
}

// Whether `path` begins at a root or a drive, so that no folder can be put before it.
constexpr bool has_root(std::string_view path) {
  return path.starts_with('/') ||
         (kWindowsPaths && (path.starts_with('\\') || (path.size() > 1 && path[1] == ':')));
}

// Converts UTF-8 text to a path; on Windows, std::filesystem would assume another encoding. There,
// invalid UTF-8 becomes U+FFFD.
inline std::filesystem::path system_path(std::string_view text) {
  if constexpr (!kWindowsPaths) return text;
  std::filesystem::path::string_type utf16;
  const auto add = [&utf16](uint32_t unit) {
    utf16 += static_cast<std::filesystem::path::value_type>(unit);
  };
  while (!text.empty()) {
    const size_t size = proto::utf8_sequence_size(text);
    const uint32_t rune = size == 0 ? 0xFFFD : proto::decode_utf8(text.substr(0, size));
    if (rune > 0xFFFF) add(0xD800 + ((rune - 0x10000) >> 10));
    add(rune > 0xFFFF ? 0xDC00 + (rune & 0x3FF) : rune);
    text.remove_prefix(size == 0 ? 1 : size);
  }
  return utf16;
}

}  // namespace pipit
