// The conversion of a 64-bit size, count or limit to size_t. Every folder may include this header.
#pragma once
#include <concepts>
#include <cstddef>
#include <cstdint>

namespace pipit {

// With a 64-bit size_t this is a plain cast. With 32 bits, a larger value becomes 2^31 - 1: no object can be larger, so
// a limit stays out of reach, and the sum of two results does not wrap. A negative value counts as a very large one.
// File offsets, sequence numbers and totals of stored bytes can exceed 32 bits legitimately: keep them in uint64_t.
template <std::integral T>
constexpr size_t to_size(T value) {
  const auto wide = static_cast<uint64_t>(value);
  if constexpr (sizeof(size_t) < sizeof(uint64_t)) {
    if (wide > uint64_t{PTRDIFF_MAX}) return PTRDIFF_MAX;
  }
  return static_cast<size_t>(wide);
}

}  // namespace pipit
