#include "server/parts/leaf/link_throttle.h"

#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <map>

namespace pipit {
namespace {

using LinkVerdict = LinkThrottle::Verdict;
constexpr size_t kLinkKb = 1024, kLinkRoom = kLinkKb * kLinkKb * 64;

// A link that is half full, and the clients that publish to it.
class ThrottledLink {
 public:
  explicit ThrottledLink(bool is_at_hub) : is_at_hub_(is_at_hub) { throttle_.set_room(kLinkRoom); }

  LinkVerdict publish(uint64_t cid, size_t bytes, bool reaches_others = false) {
    Origin origin{cid, 0, 0};
    origin.is_client = true;
    origin.number = ++numbers_[cid] & Origin::kNumberMask;
    return add({origin, bytes, false, is_at_hub_, reaches_others});
  }
  void publish_elsewhere(uint64_t cid) { ++numbers_[cid]; }
  LinkVerdict deliver(size_t bytes) { return add({{}, bytes, true, is_at_hub_, true}); }
  // Returns the first verdict that is neither pass nor stall.
  LinkVerdict flood(uint64_t cid, size_t bytes, bool reaches_others = false) {
    for (;;)
      if (const LinkVerdict verdict = publish(cid, bytes, reaches_others);
          verdict > LinkVerdict::stall || pending > 2 * kLinkRoom)
        return verdict;
  }
  void send(size_t bytes) { throttle_.on_sent(bytes, pending -= bytes); }

  size_t pending = kLinkRoom / 2;

 private:
  LinkVerdict add(const LinkThrottle::Message& message) {
    const LinkVerdict verdict = throttle_.check(message, pending);
    pending += message.bytes;
    return verdict;
  }

  const bool is_at_hub_;
  LinkThrottle throttle_;
  std::map<uint64_t, uint16_t> numbers_;
};

TEST_CASE("link throttle: who fills a link waits, and a small publisher goes on") {
  for (const bool is_at_hub : {false, true}) {
    ThrottledLink link(is_at_hub);
    CHECK(link.deliver(100) == LinkVerdict::pause_consumer);
    CHECK(link.flood(1, 100) == LinkVerdict::pause_publisher);  // its numbers wrap around
    CHECK(link.pending > kLinkRoom / 4 * 3);
    CHECK(link.pending < kLinkRoom / 4 * 3 + 256 * kLinkKb);
    // Their last messages take more than the room.
    for (uint64_t cid = 10; cid < 50; ++cid)
      CHECK(link.publish(cid, 1024 * kLinkKb) == LinkVerdict::pause_publisher);
    for (int i = 0; i < 1000; ++i) REQUIRE(link.publish(2, 100) == LinkVerdict::pass);
    CHECK(link.publish(3, 100, true) == LinkVerdict::pass);
  }
}

TEST_CASE("link throttle: small publishers wait, too, before they have filled the link") {
  ThrottledLink link(false);
  link.pending = kLinkRoom / 4 * 3;
  constexpr uint64_t kPublishers = 1000;
  for (uint64_t cid = 1; cid <= kPublishers; ++cid)
    REQUIRE(link.flood(cid, 100) == LinkVerdict::pause_publisher);
  CHECK(link.pending < kLinkRoom + kPublishers * 100);
  link.send(link.pending - kLinkRoom / 4 * 3);
  CHECK(link.publish(1, 100) == LinkVerdict::pass);
}

TEST_CASE("link throttle: only a hub closes a link, for a message that others get, too") {
  ThrottledLink at_hub(true), at_edge(false);
  CHECK(at_hub.flood(1, kLinkKb, true) == LinkVerdict::full);
  CHECK(at_hub.pending >= kLinkRoom);
  CHECK(at_edge.flood(1, kLinkKb, true) == LinkVerdict::pause_publisher);
}

TEST_CASE("link throttle: a publisher with a subject for each edge does not wait") {
  ThrottledLink link(true);
  LinkVerdict verdict = LinkVerdict::pass;
  for (int i = 1; verdict <= LinkVerdict::stall; ++i) {
    verdict = link.publish(1, 100 * kLinkKb);
    if (i % 10 == 0) link.publish_elsewhere(1);
  }
  CHECK(verdict == LinkVerdict::full);
}

TEST_CASE("link throttle: one stray message does not end an upload") {
  ThrottledLink link(true);
  CHECK(link.flood(1, 100 * kLinkKb) == LinkVerdict::pause_publisher);
  link.publish_elsewhere(1);
  CHECK(link.flood(1, 100 * kLinkKb) == LinkVerdict::pause_publisher);
}

TEST_CASE("link throttle: a feed that the line can carry never closes a full link") {
  ThrottledLink link(true);
  link.pending = 2 * kLinkRoom;
  for (int i = 0; i < 1000; ++i) {
    REQUIRE(link.publish(1, 100 * kLinkKb, true) == LinkVerdict::pass);
    link.send(100 * kLinkKb);
  }
}

TEST_CASE("link throttle: the grace period is used up, and comes back slowly") {
  constexpr int64_t kMs = 1'000'000;
  LinkThrottle throttle;
  CHECK(throttle.begin_grace(0) == 500 * kMs);
  throttle.end_grace(400 * kMs);
  CHECK(throttle.begin_grace(440 * kMs) == 110 * kMs);
  throttle.end_grace(600 * kMs);
  CHECK(throttle.begin_grace(600 * kMs) == 0);
  throttle.end_grace(600 * kMs);
  CHECK(throttle.begin_grace(60'000 * kMs) == 500 * kMs);
}

}  // namespace
}  // namespace pipit
