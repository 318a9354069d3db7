// Proves that a reactor has one owning thread at a time, and the order in which Reactor::visit_all() continues.
#include <doctest/doctest.h>

#include <string>
#include <thread>

#include "tests/server/recording_endpoint.h"
#include "tests/server/small_broker.h"

namespace reactor_rules_test {

using namespace pipit;
using test::SmallBroker;

TEST_CASE("a reactor belongs to the thread that turns it" * doctest::skip(!ThreadOwner::kChecks)) {
  SmallBroker small(1);
  ThreadOwner& owner = small[0].owner();
  const auto allows_others = [&owner] {
    bool allows = false;
    std::thread([&] { allows = owner.allows_caller(); }).join();
    return allows;
  };
  bool is_exclusive = false;
  small[0].mailbox().post([&] { is_exclusive = owner.allows_caller() && !allows_others(); });
  std::thread([&] { small.turn(0); }).join();
  CHECK(is_exclusive);
  CHECK(owner.allows_caller());
  const ThreadOwner::Claim outer(owner);
  small.turn(0);
  CHECK(!allows_others());
}

TEST_CASE("a visit continues after the last step, and after the messages of that step") {
  SmallBroker small(2);
  auto& listener = test::RecordingEndpoint::open(small[1]);
  REQUIRE(!listener.subscribe("news", "", "1"));
  Reactor::Done slow;
  const auto step = [&slow](Reactor& reactor, const Reactor::Done& done) {
    if (reactor.index() == 1) return done();
    slow = done;
  };
  std::string counts;
  small[1].visit_all(step, [&] { counts += std::to_string(listener.received.size()); });
  small.settle();
  CHECK(counts.empty());
  small[0].awake();
  small[0].delivery().publish_in(listener.account(), "news", "");
  slow();
  small.turn(1);
  CHECK(counts == "1");
}

TEST_CASE("a visit does not continue if a reactor has ended") {
  SmallBroker small(2);
  small[1].mailbox().close();
  std::string calls;
  small[0].visit_all([&](Reactor&) { calls += "step"; }, [&] { calls += "then"; });
  small.settle();
  CHECK(calls == "step");
}

}  // namespace reactor_rules_test
