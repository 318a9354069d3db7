// Compares subjects and tokens, which are short as a rule.
#pragma once
#include <cstddef>
#include <cstring>
#include <string_view>

namespace pipit::router {

// As ==, but without the call of memcmp(), which would cost more than the comparison does.
[[gnu::always_inline]] inline bool is_same_text(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  const auto is_same = [&](size_t at, size_t bytes) {
    return std::memcmp(&a[at], &b[at], bytes) == 0;
  };
  size_t left = a.size();
  if (left < 4) return left == 0 || (is_same(0, 1) && is_same(left / 2, 1) && is_same(left - 1, 1));
  if (left < 8) return is_same(left - 4, 4) && is_same(0, 4);
  for (; left > 8; left -= 8)
    if (!is_same(left - 8, 8)) return false;
  return is_same(0, 8);
}

// True if `token`, which has no dot, is the whole first token of `text`.
[[gnu::always_inline]] inline bool has_first_token(std::string_view text, std::string_view token) {
  const size_t size = token.size();
  return (text.size() == size || (text.size() > size && text[size] == '.')) &&
         is_same_text({text.data(), size}, token);
}

}  // namespace pipit::router
