// Copy functions for the writers of protocol lines. Each appends at `out`, and returns the new end.
#pragma once
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace pipit::proto {

// Copies kWord to 2 * kWord bytes by two loads that may overlap.
template <size_t kWord>
[[gnu::always_inline]] inline void copy_overlapping(char* out, const char* from, size_t size) {
  std::memcpy(out, from, kWord);
  std::memcpy(out + size - kWord, from + size - kWord, kWord);
}

// Protocol arguments are short, so a function call, even to memcpy, would cost more than the copy.
[[gnu::always_inline]] inline char* put_short(char* out, std::string_view text) {
  const size_t n = text.size();
  if (n >= 8) {
    if (n <= 16)
      copy_overlapping<8>(out, text.data(), n);
    else if (n <= 32)
      copy_overlapping<16>(out, text.data(), n);
    else
      std::memcpy(out, text.data(), n);
  } else if (n >= 4) {
    copy_overlapping<4>(out, text.data(), n);
  } else if (n >= 2) {
    copy_overlapping<2>(out, text.data(), n);
  } else if (n == 1) {
    *out = text.front();
  }
  return out + n;
}

// The compiler knows the size, and emits one or two stores.
template <size_t N>
[[gnu::always_inline]] inline char* put_literal(char* out, const char (&text)[N]) {
  std::memcpy(out, text, N - 1);
  return out + N - 1;
}

}  // namespace pipit::proto
