// Proves that messages which expire at the same moment are found with work in proportion to their number.
#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>

#include "jetstream/store/read_meter.h"
#include "tests/jetstream/store/store_fixture.h"

namespace pipit::js::store::due_test {
namespace {

size_t items_read = 0;

struct Meter {
  Meter() {
    ReadMeter::observer = [](ReadMeter::Kind, size_t count) { items_read += count; };
  }
  ~Meter() { ReadMeter::observer = nullptr; }
};

struct Metered : Meter, StoreFixture {};

TEST_CASE_FIXTURE(Metered, "each step of an expiry continues where the last one has ended") {
  constexpr uint64_t kCount = 1000, kStep = 10;
  make({});
  const int64_t due_ns = clock.wall + 1000;
  for (uint64_t i = 0; i < kCount; ++i)
    REQUIRE(store->append(id, {.subject = "s", .expires_ns = due_ns}).ok());
  SUBCASE("in the active segment") { settle(); }
  SUBCASE("in a sealed segment") {
    REQUIRE(store->close().ok());
    open();
  }
  items_read = 0;
  for (uint64_t first = 1; first <= kCount; first += kStep) {
    const auto due = store->due(id, due_ns, kStep).value();
    REQUIRE(due.size() == kStep);
    REQUIRE(due.front().seq == first);
    REQUIRE(store->expire(id, {first, due.back().seq}).ok());
    if (first + kStep > kCount) break;
    REQUIRE(store->next_due(id).value() == due_ns);
  }
  CHECK(items_read < 25 * kCount);
  // A message that is due earlier moves the position back.
  REQUIRE(store->append(id, {.subject = "s", .expires_ns = due_ns - 1}).ok());
  CHECK(store->due(id, due_ns, kStep).value().size() == 1);
}

}  // namespace
}  // namespace pipit::js::store::due_test
