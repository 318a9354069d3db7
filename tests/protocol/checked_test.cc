// Proves that sums and products are exact up to the ends of int64_t, and refused beyond them.
#include "protocol/checked.h"

#include <doctest/doctest.h>

#include <cstdint>

namespace checked_test {

using namespace pipit::proto;

TEST_CASE("checked sums and products end where int64_t ends") {
  CHECK(checked_sum(INT64_MAX - 1, 1) == INT64_MAX);
  CHECK(checked_sum(INT64_MIN + 1, -1) == INT64_MIN);
  CHECK(checked_sum(INT64_MIN, INT64_MAX) == -1);
  CHECK_FALSE(checked_sum(INT64_MAX, 1).has_value());
  CHECK_FALSE(checked_sum(-1, INT64_MIN).has_value());
  CHECK(checked_product(INT64_MAX / 7, 7) == INT64_MAX);
  CHECK(checked_product(INT64_MIN / 2, 2) == INT64_MIN);
  CHECK_FALSE(checked_product(INT64_MAX / 7 + 1, 7).has_value());
  CHECK_FALSE(checked_product(INT64_MIN / 2 - 1, 2).has_value());
}

}  // namespace checked_test
