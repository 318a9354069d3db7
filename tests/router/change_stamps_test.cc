// Proves that a change moves the stamp of every subject it can concern, for all shapes of pattern,
// and leaves most others where they are.
#include "server/router/change_stamps.h"

#include <set>
#include <string>

#include <doctest/doctest.h>
#include <xxhash.h>

#include "tests/router/interest_list.h"

namespace pipit::router::change_stamps_test {
namespace {

Stamp stamp_of(const ChangeStamps& stamps, std::string_view subject) {
  return stamps.stamp(ChangeStamps::key(subject, XXH3_64bits(subject.data(), subject.size())));
}

Stamp coarse_stamp_of(const ChangeStamps& stamps, std::string_view subject) {
  return stamps.coarse_stamp(ChangeStamps::key(subject, 0));
}

TEST_CASE("a pattern moves the stamps of all subjects it matches") {
  ChangeStamps stamps;
  for (const char* pattern : {"a", "a.b", "a.b.c", "*", ">", "a.*", "a.>", "*.b", "a.b.*", "a.b.>",
                              "a.*.c", "*.>", "a.*.>", "*.*.*", "a*", "a.>b", "*.b.c"}) {
    for (const char* subject : {"a", "b", "a.b", "a.c", "a.b.c", "a.x.c", "x.b.c", "a.b.c.d", "*",
                                ">", "a.*", "a.>", "a*", "a.>b", "*.b", "a.b.*"}) {
      const Stamp before = stamp_of(stamps, subject);
      const Stamp coarse = coarse_stamp_of(stamps, subject);
      const uint64_t version = stamps.version();
      stamps.bump(pattern);
      CHECK(stamps.version() > version);
      if (!InterestList::matches(pattern, subject)) continue;
      CHECK_MESSAGE(stamp_of(stamps, subject) != before, pattern << " " << subject);
      CHECK_MESSAGE(coarse_stamp_of(stamps, subject) != coarse, pattern << " " << subject);
    }
  }
}

TEST_CASE("a restart frees the counters, and no stamp comes back that meant something else") {
  ChangeStamps stamps;
  std::set<uint64_t> seen, seen_coarse;
  for (int round = 0; round < 5; ++round) {
    for (uint64_t i = 0; i < 3 * ChangeStamps::kFirstChanges; ++i) {
      stamps.bump(i % 3 == 0 ? "a" : "b.c");
      if (i % 3 == 0) CHECK(seen.insert(stamp_of(stamps, "a").changes).second);
      if (i % 3 == 0) CHECK(seen_coarse.insert(coarse_stamp_of(stamps, "a").changes).second);
    }
    const uint64_t before = stamp_of(stamps, "a").changes;
    uint64_t* const counters = stamps.restart();
    REQUIRE(counters != nullptr);
    ChangeStamps::free_counters(counters);
    CHECK(stamps.restart() == nullptr);
    CHECK(stamp_of(stamps, "a").changes > before);  // others had changed, too
  }
}

TEST_CASE("the first changes move the stamps of all subjects, and none is lost behind them") {
  ChangeStamps stamps;
  std::set<uint64_t> seen = {stamp_of(stamps, "a").changes};
  for (uint64_t i = 0; i < 2 * ChangeStamps::kFirstChanges; ++i) {
    stamps.bump(i < ChangeStamps::kFirstChanges ? "b.c" : "a");
    CHECK(seen.insert(stamp_of(stamps, "a").changes).second);
  }
}

TEST_CASE("most subjects that a pattern does not concern keep their stamps") {
  ChangeStamps stamps;
  for (uint64_t i = 0; i < ChangeStamps::kFirstChanges; ++i) stamps.bump("x");
  const auto moved = [&](const char* pattern, const std::string& prefix,
                         const std::string& suffix) {
    stamps.bump(pattern);
    int count = 0;
    for (int i = 0; i < 1000; ++i) {
      const std::string subject = prefix + std::to_string(i) + suffix;
      const Stamp before = stamp_of(stamps, subject);
      stamps.bump(pattern);
      count += stamp_of(stamps, subject) != before;
    }
    return count;
  };
  CHECK(moved("a.b.c", "a.b.", "") < 10);
  CHECK(moved("_INBOX.me.*", "_INBOX.", ".reply") < 20);
  CHECK(moved("x.*", "y", ".a.b") < 30);
  CHECK(moved("*.b", "y", ".a.b") == 1000);
}

}  // namespace
}  // namespace pipit::router::change_stamps_test
