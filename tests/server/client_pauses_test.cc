// Proves how a subscriber that is far behind holds up a client in the process: not at all once it has
// stopped reading, and as much as it needs while it still reads. The broker's clock is the test's.
#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <string_view>

#include "server/client/inproc_clients.h"
#include "tests/server/small_broker.h"

namespace client_pauses_test {

using namespace pipit;
using test::SmallBroker;
using test::take;

namespace {

constexpr std::string_view kTick = "MSG tick";

size_t ticks(std::string_view text) {
  size_t n = 0;
  for (size_t at = text.find(kTick); at != text.npos; at = text.find(kTick, at + 1)) ++n;
  return n;
}

Options megabyte_options() {
  Options options;
  options.max_pending = 1'000'000;
  options.max_payload = 10'000;
  return options;
}

// A broker and a client of it in the process.
struct PausesWorld {
  PausesWorld() {
    auto made = make_client(small.broker, small[0], {});
    REQUIRE(made.ok());
    client = std::move(made).value();
    client->open();
    small.settle();
  }
  // Calls act at once from now on, as in callbacks; before, they come from another thread.
  void at_home() { small[0].doorbell()->settle(); }
  Result<void> publish(std::string_view subject) {
    Outgoing out;
    out.subject = subject;
    out.bytes = payload;
    return client->publish(out, "test");
  }
  void pass_a_millisecond() {
    SmallBroker::now_ns() += kNsPerMs;
    small.settle();
  }

  SmallBroker small{1, megabyte_options()};
  std::shared_ptr<ClientLink> client;
  const std::string payload = std::string(1000, 'x');
};

}  // namespace

TEST_CASE("a connection that has stopped reading holds up no publish, and is closed") {
  PausesWorld world;
  SUBCASE("of another thread") {}
  SUBCASE("of the reactor's own") { world.at_home(); }
  const SmallBroker::Pipe silent = world.small.client(0, "SUB tick 1\r\n");
  const SmallBroker::Pipe healthy = world.small.client(0, "SUB tick 1\r\nSUB other 2\r\n");
  silent->allow(1);
  size_t late = 0;
  // Two megabytes a second: the silent one is at three quarters after 375 ms.
  for (int ms = 0; ms < 1000 && !silent->closed(); ++ms) {
    for (const char* subject : {"tick", "tick", "other"}) REQUIRE(world.publish(subject).ok());
    world.pass_a_millisecond();
    const std::string got = take(healthy);
    if (ticks(got) != 2 || got.find("MSG other") == got.npos) ++late;
  }
  CHECK(late == 0);
  CHECK(silent->closed());
  CHECK_FALSE(healthy->closed());
}

TEST_CASE("a burst larger than max_pending does not close a connection that keeps reading") {
  constexpr size_t kBurst = 4000;
  PausesWorld world;
  int gap = 20;  // milliseconds between two reads
  SUBCASE("from another thread") {}
  SUBCASE("from another thread, and reads seldom") { gap = 400; }
  SUBCASE("from the reactor's own") { world.at_home(); }
  const SmallBroker::Pipe reader = world.small.client(0, "SUB tick 1\r\n");
  reader->allow(1);
  size_t sent = 0, got = 0;
  for (int ms = 0; ms < 10'000 && got < kBurst && !reader->closed(); ++ms) {
    while (sent < kBurst && world.publish("tick").ok()) ++sent;
    world.pass_a_millisecond();
    if (ms % gap == 0) reader->allow(static_cast<size_t>(gap) * 5000);
    got += ticks(take(reader));
  }
  CHECK_FALSE(reader->closed());
  CHECK(sent == kBurst);
  CHECK(got == kBurst);
}

TEST_CASE("calls that wait at the same time share one pause for a connection that is behind") {
  PausesWorld world;
  const SmallBroker::Pipe slow = world.small.client(0, "SUB tick 1\r\n");
  const SmallBroker::Pipe healthy = world.small.client(0, "SUB tick 1\r\n");
  slow->allow(1);
  // Until it is at three quarters: from then on publishes wait.
  size_t sent = 0, got = 0;
  while (got == sent) {
    REQUIRE(world.publish("tick").ok());
    ++sent;
    world.small.settle();
    got += ticks(take(healthy));
    REQUIRE(sent < 1000);
  }
  for (int i = 0; i < 30; ++i, ++sent) REQUIRE(world.publish("tick").ok());
  world.small.settle();
  CHECK(ticks(take(healthy)) == 0);
  for (int ms = 0; ms < 10; ++ms) world.pass_a_millisecond();
  got += ticks(take(healthy));
  CHECK(got == sent);
  CHECK_FALSE(slow->closed());
}

}  // namespace client_pauses_test
