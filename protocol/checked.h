// Sums and products that detect overflow. They avoid GCC's builtins, which MSVC lacks.
#pragma once
#include <cstdint>
#include <optional>

namespace pipit::proto {

constexpr std::optional<int64_t> checked_sum(int64_t a, int64_t b) {
  if (b > 0 ? a > INT64_MAX - b : a < INT64_MIN - b) return std::nullopt;
  return a + b;
}

// `factor` is positive.
constexpr std::optional<int64_t> checked_product(int64_t value, int64_t factor) {
  if (value > INT64_MAX / factor || value < INT64_MIN / factor) return std::nullopt;
  return value * factor;
}

}  // namespace pipit::proto
