// Proves that a store does not copy its first segments, which are small by plan, and still merges those that restarts leave.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstddef>
#include <string>

#include "tests/jetstream/store/store_fixture.h"

namespace pipit::js::store::young_store_test {
namespace {

struct YoungStore : StoreFixture {
  YoungStore() {
    store.reset();
    put_back(vfs, {});
    options.first_segment_bytes = 64U << 10;
    options.segment_bytes = 2U << 20;
    open();
    make({});
  }
  void fill(int count) {
    for (int i = 0; i < count; ++i) REQUIRE(append("s", std::string(1000, 'x')).ok());
    settle();
    while (store->tidy()) settle();
  }
  ptrdiff_t segments() {
    return std::ranges::count_if(vfs.names(),
                                 [](const std::string& name) { return name.ends_with(".seg"); });
  }
};

TEST_CASE_FIXTURE(YoungStore, "a growing store writes each message once") {
  for (int round = 0; round < 50; ++round) fill(50);
  CHECK(segments() >= 6);
  CHECK(store->take_moved() == 0);
}

TEST_CASE_FIXTURE(YoungStore, "a young store merges the segments of short lives") {
  for (int life = 0; life < 60; ++life) {
    fill(5);
    REQUIRE(store->close().ok());
    open();
  }
  CHECK(messages() == 300);
  CHECK(segments() <= 16);
}

}  // namespace
}  // namespace pipit::js::store::young_store_test
