// Proves when messages for a link wait for more: only while many links are busy, and never for long.
#include "server/leaf/link_pacer.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <vector>

namespace link_pacer_test {

using pipit::LinkPacer;

constexpr int64_t kStartNs = 1'000'000'000;

TEST_CASE("few links never wait") {
  LinkPacer pacer;
  std::vector<uint64_t> links(LinkPacer::kManyLinks - 1);
  for (int64_t now = kStartNs; now < kStartNs + 10'000'000; now += 10'000)
    for (uint64_t& link : links) REQUIRE(pacer.wait_until_ns(link, now) == 0);
}

TEST_CASE("each of many links is written to once in a round") {
  LinkPacer pacer;
  std::vector<uint64_t> links(20);
  const int64_t end_ns = kStartNs + 20 * LinkPacer::kPerLinkNs;
  for (uint64_t& link : links) CHECK(pacer.wait_until_ns(link, kStartNs) == 0);
  for (uint64_t& link : links) CHECK(pacer.wait_until_ns(link, end_ns - 1) == end_ns);
  uint64_t rested = 0;
  SUBCASE("a link that has rested does not wait") {
    CHECK(pacer.wait_until_ns(rested, end_ns - 1) == 0);
  }
  SUBCASE("the next round begins at its end") {
    for (uint64_t& link : links) CHECK(pacer.wait_until_ns(link, end_ns) == 0);
  }
}

TEST_CASE("ever more links do not make a round longer than the longest") {
  LinkPacer pacer;
  std::vector<uint64_t> links(10'000);
  int64_t now = kStartNs, waits = 0;
  for (uint64_t& link : links) {
    now += 1000;
    REQUIRE(pacer.wait_until_ns(link, now) == 0);
    const int64_t until_ns = pacer.wait_until_ns(link, now);
    REQUIRE(until_ns <= now + LinkPacer::kLongestRoundNs);
    waits += until_ns > now ? 1 : 0;
  }
  CHECK(waits > 9000);
}

}  // namespace link_pacer_test
