// Proves what goes from a stream that keeps messages only until they are consumed: what was done
// with and nobody needs, neither a consumer nor another stream.
#include "jetstream/consumer/interest.h"

#include <doctest/doctest.h>

#include <map>

#include "jetstream/store/memory/memory_store.h"

namespace interest_test {

namespace {

using namespace pipit;
using namespace pipit::js;

struct FixedClock final : store::Clock {
  int64_t wall_ns() override { return 1; }
  int64_t monotonic_ns() override { return 1; }
};

struct Fixture {
  FixedClock clock;
  store::MemoryStore store{clock};
  StreamSetup setup;
  RecentMessages recent;
  std::map<uint64_t, Interest::Need> needs;  // else `none`
  uint64_t asked = 0;
  Interest interest{[this](uint64_t seq, std::string_view) {
    ++asked;
    const auto found = needs.find(seq);
    return found == needs.end() ? Interest::Need::none : found->second;
  }};
  int turns = 0;

  explicit Fixture(Retention retention = Retention::interest) {
    setup.config.name = "S";
    setup.config.retention = retention;
    setup.store = &store;
    REQUIRE(store.create_stream("S", {}, 1, setup.id).ok());
    for (const char* const subject : {"a", "b", "a", "b"})
      REQUIRE(store.append(setup.id, {subject, {}, "x"}).ok());
  }
  std::vector<uint64_t> left() {
    for (bool more = true; more; ++turns) {
      more = interest.run(setup, recent);
      recent.forget();
      more = interest.finish(setup, Interest::read(setup, interest.take_far())) || more;
    }
    return store.list(setup.id, {}, 1, 100).value();
  }
  using Left = std::vector<uint64_t>;
};

TEST_CASE_FIXTURE(Fixture, "only what was done with is looked at, and goes if nobody needs it") {
  needs = {{1, Interest::Need::done}, {2, Interest::Need::waiting}, {3, Interest::Need::done}};
  CHECK(left() == Left{1, 2, 3, 4});
  interest.examine({1, 2});
  CHECK(left() == Left{2, 3, 4});
  interest.examine({1, UINT64_MAX});
  CHECK(left() == Left{2});
}

TEST_CASE_FIXTURE(Fixture, "messages go as fast as several consumers have done with them") {
  constexpr uint64_t kATurn = 256, kConsumers = 4;
  for (int turn = 0; turn < 60; ++turn) {
    const uint64_t last = store.state(setup.id).value().last_seq;
    for (uint64_t i = 0; i < kATurn; ++i) REQUIRE(store.append(setup.id, {"a", {}, "x"}).ok());
    for (uint64_t i = 0; i < kConsumers; ++i) interest.examine({last + 1, last + kATurn});
    interest.run(setup, recent);
    recent.forget();
  }
  CHECK(store.state(setup.id).value().messages < 10 * kATurn);
}

TEST_CASE("an acknowledgement is proof, but a job stays while another reader waits for it") {
  Fixture queue(Retention::workqueue);
  queue.needs = {{1, Interest::Need::waiting}};
  for (int times = 0; times < 2; ++times) {
    for (const uint64_t seq : {1, 2, 3, 1000}) queue.interest.acknowledged(seq);
    CHECK(queue.left() == std::vector<uint64_t>{1, 4});
  }
}

TEST_CASE_FIXTURE(Fixture, "gaps and sequences beyond the end take no turns") {
  constexpr uint64_t kGap = 1'000'000'000;
  needs = {{1, Interest::Need::waiting}, {2 * kGap + 1, Interest::Need::waiting}};
  for (const uint64_t seq : {kGap, 2 * kGap, 3 * kGap}) {
    REQUIRE(store.skip(setup.id, seq, 0).ok());
    REQUIRE(store.append(setup.id, {"a", {}, "x"}).ok());
  }
  SUBCASE("with few consumers") {}
  SUBCASE("with very many") { interest.set_consumers(1'000'000); }
  interest.examine({1, 100 * kGap});
  CHECK(left() == Left{1, 2 * kGap + 1});
  CHECK(asked == 7);
  CHECK(turns <= 10);
}

TEST_CASE("an acknowledged job does not wait while a long queue is examined") {
  Fixture queue(Retention::workqueue);
  for (int i = 0; i < 10'000; ++i) REQUIRE(queue.store.append(queue.setup.id, {"a", {}, "x"}).ok());
  queue.interest.examine({1, UINT64_MAX});
  queue.interest.acknowledged(9'000);
  queue.interest.run(queue.setup, queue.recent);
  CHECK(queue.asked == 1);
  CHECK(queue.interest.take_far().ranges.size() == 1);
  CHECK_FALSE(queue.store.read(queue.setup.id, 9'000).is_found());
}

TEST_CASE("a job that nobody has had stays in a work queue") {
  Fixture queue(Retention::workqueue);
  queue.needs = {{1, Interest::Need::done}};
  queue.interest.examine({1, UINT64_MAX});
  CHECK(queue.left() == std::vector<uint64_t>{2, 3, 4});
}

}  // namespace

}  // namespace interest_test
