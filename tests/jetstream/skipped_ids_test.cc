// Ids of messages that were not stored: remembered for a time, and not without end.
#include "jetstream/stream/skipped_ids.h"

#include <doctest/doctest.h>

namespace skipped_ids_test {

using namespace pipit::js;
using pipit::MemoryOwner;
using pipit::MemoryUse;

std::shared_ptr<MemoryOwner> owner_under(uint64_t limit) {
  const auto memory = std::make_shared<MemoryUse>();
  memory->limit = limit;
  return std::make_shared<MemoryOwner>(memory, "", "stream");
}

TEST_CASE("the ids take the memory that their owner may have") {
  SkippedIds ids(owner_under(1 << 20));
  for (uint64_t i = 1; i <= 20'000; ++i) ids.add(std::to_string(i), i, 1);
  CHECK(ids.find("10000", 0) == 0);
  CHECK(ids.find("14000", 0) == 14'000);
}

TEST_CASE("an id is found until it is too old") {
  SkippedIds ids(owner_under(0));
  ids.add("a", 1, 100);
  ids.add("b", 2, 200);
  CHECK(ids.find("a", 100) == 1);
  CHECK(ids.find("b", 100) == 2);
  CHECK(ids.find("c", 100) == 0);
  CHECK(ids.find("a", 101) == 0);
  CHECK(ids.find("b", 101) == 2);
}

TEST_CASE("only so many are remembered, the latest") {
  SkippedIds ids(owner_under(0));
  for (uint64_t i = 1; i <= 100'001; ++i) ids.add(std::to_string(i), i, 1);
  CHECK(ids.find("1", 0) == 0);
  CHECK(ids.find("2", 0) == 2);
  CHECK(ids.find("100001", 0) == 100'001);
}

}  // namespace skipped_ids_test
