// Proves that a 64-bit limit stays a large limit as a size_t, on every CPU.
#include "protocol/to_size.h"

#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>

namespace to_size_test {

using pipit::to_size;

TEST_CASE("to_size keeps what fits, and saturates what does not") {
  CHECK(to_size(0) == 0);
  CHECK(to_size(int64_t{INT32_MAX}) == INT32_MAX);
  constexpr bool kWide = sizeof(size_t) == sizeof(uint64_t);
  for (const uint64_t value : {uint64_t{1} << 31, uint64_t{1} << 32, UINT64_MAX})
    CHECK(to_size(value) == (kWide ? value : INT32_MAX));
  CHECK(to_size(-1) == to_size(UINT64_MAX));
}

}  // namespace to_size_test
