// Proves what goes from a stream that keeps messages only until they are consumed: what was done
// with and nobody needs, neither a consumer nor another stream.
#include "jetstream/consumer/interest.h"

#include <doctest/doctest.h>

#include <map>
#include <set>

#include "jetstream/store/memory_store.h"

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
  std::set<std::string, std::less<>> copied;
  Interest interest{[this](uint64_t seq, std::string_view) {
                      const auto found = needs.find(seq);
                      return found == needs.end() ? Interest::Need::none : found->second;
                    },
                    [this](std::string_view subject) { return copied.contains(subject); }};

  explicit Fixture(Retention retention = Retention::interest) {
    setup.config.name = "S";
    setup.config.retention = retention;
    setup.store = &store;
    REQUIRE(store.create_stream("S", {}, 1, setup.id).ok());
    for (const char* const subject : {"a", "b", "a", "b"})
      REQUIRE(store.append(setup.id, {subject, {}, "x"}).ok());
  }
  std::vector<uint64_t> left() {
    while (interest.run(setup, recent)) recent.forget();
    recent.forget();
    return store.list(setup.id, {}, 1, 100).value();
  }
  using Left = std::vector<uint64_t>;
};

TEST_CASE_FIXTURE(Fixture, "only what was done with is looked at, and goes if nobody needs it") {
  needs = {{1, Interest::Need::done}, {2, Interest::Need::waiting}, {3, Interest::Need::done}};
  CHECK(left() == Left{1, 2, 3, 4});
  interest.done({1, 2});
  CHECK(left() == Left{2, 3, 4});
  interest.look_at_all();
  CHECK(left() == Left{2});
}

TEST_CASE_FIXTURE(Fixture, "messages go as fast as several consumers have done with them") {
  constexpr uint64_t kATurn = 256, kConsumers = 4;
  for (int turn = 0; turn < 60; ++turn) {
    const uint64_t last = store.state(setup.id).value().last_seq;
    for (uint64_t i = 0; i < kATurn; ++i) REQUIRE(store.append(setup.id, {"a", {}, "x"}).ok());
    for (uint64_t i = 0; i < kConsumers; ++i) interest.done({last + 1, last + kATurn});
    interest.run(setup, recent);
    recent.forget();
  }
  CHECK(store.state(setup.id).value().messages < 10 * kATurn);
}

TEST_CASE("what is acknowledged once more after it has gone is not remembered") {
  Fixture queue(Retention::workqueue);
  for (int times = 0; times < 2; ++times) {
    for (const uint64_t seq : {1, 2}) queue.interest.consumed(seq);
    CHECK(queue.left() == std::vector<uint64_t>{3, 4});
  }
  CHECK(queue.interest.remembered() == 0);
}

TEST_CASE("late acknowledgements are forgotten while an older job waits") {
  Fixture queue(Retention::workqueue);
  queue.needs = {{1, Interest::Need::waiting}};
  for (int times = 0; times < 2; ++times) {
    for (const uint64_t seq : {2, 3, 1000}) queue.interest.consumed(seq);
    CHECK(queue.left() == std::vector<uint64_t>{1, 4});
    CHECK(queue.interest.remembered() == 0);
  }
  // One that is read later, and is gone by then.
  queue.interest.consumed(4);
  const std::vector<uint64_t> read = {4};
  queue.interest.judge(queue.setup, read, {});
  CHECK(queue.interest.remembered() == 0);
}

TEST_CASE_FIXTURE(Fixture, "what another stream copies stays until it has") {
  copied = {"b"};
  interest.look_at_all();
  CHECK(left() == Left{2, 4});
  interest.copied_below(3);
  CHECK(left() == Left{4});
}

TEST_CASE("a job that nobody has had stays in a work queue") {
  Fixture queue(Retention::workqueue);
  queue.needs = {{1, Interest::Need::done}};
  queue.interest.look_at_all();
  CHECK(queue.left() == std::vector<uint64_t>{2, 3, 4});
}

}  // namespace

}  // namespace interest_test
