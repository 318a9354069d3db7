// How the writers of protocol lines copy their words. Each function appends at `out`, and returns the new end.
#pragma once
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace pipit::proto {

// Arguments are short: a call of memcpy for each would cost more than the copies, and so would one of
// this. Two loads that overlap cover every size up to twice theirs.
[[gnu::always_inline]] inline char* put_short(char* out, std::string_view text) {
  const size_t n = text.size();
  const char* const from = text.data();
  const auto copy_overlapping = [=](auto word) {
    decltype(word) first, last;
    std::memcpy(&first, from, sizeof(word));
    std::memcpy(&last, from + n - sizeof(word), sizeof(word));
    std::memcpy(out, &first, sizeof(word));
    std::memcpy(out + n - sizeof(word), &last, sizeof(word));
  };
  if (n > 16) {
    std::memcpy(out, from, n);
  } else if (n >= 8) {
    copy_overlapping(uint64_t{});
  } else if (n >= 4) {
    copy_overlapping(uint32_t{});
  } else if (n >= 2) {
    copy_overlapping(uint16_t{});
  } else if (n == 1) {
    *out = *from;
  }
  return out + n;
}

// A text whose size the compiler knows: a store or two.
template <size_t N>
inline char* put_literal(char* out, const char (&text)[N]) {
  std::memcpy(out, text, N - 1);
  return out + N - 1;
}

}  // namespace pipit::proto
