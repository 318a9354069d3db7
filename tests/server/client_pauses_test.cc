// Proves how a subscriber that is far behind holds up a client in the process: not at all once it has
// stopped reading, and as much as it needs while it still reads. The broker's clock is the test's.
#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/client/inproc_client.h"
#include "server/client/inproc_clients.h"
#include "tests/server/small_broker.h"
#include "transport/platform/coarse_clock.h"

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
  explicit PausesWorld(uint32_t reactors = 1, Options options = megabyte_options())
      : small(reactors, logging(std::move(options))), client(open(0, "control")) {}
  Options logging(Options options) {
    options.log = [this](LogLevel level, std::string_view line) {
      if (level == LogLevel::warning) warnings.emplace_back(line);
    };
    return options;
  }
  std::shared_ptr<ClientLink> open(size_t reactor, const std::string& name) {
    auto made = make_client(small.broker, small[reactor], {.name = name});
    REQUIRE(made.ok());
    made.value()->open();
    small.settle();
    return std::move(made).value();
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

  // Publishes 1 MB a second, if there is room, to a `reader` that takes a quarter of that.
  void outrun(const SmallBroker::Pipe& reader, int duration_ms) {
    for (int ms = 0; ms < duration_ms; ++ms) {
      (void)publish("tick");
      reader->allow(250);
      pass_a_millisecond();
      take(reader);
    }
  }
  void check_warning(std::string_view receiver, std::string_view remedy) const {
    REQUIRE(warnings.size() == 1);
    const std::string& line = warnings[0];
    CAPTURE(line);
    const size_t middle =
        line.find("paused the in-process publisher cid:" + std::to_string(client->identity().cid) +
                  " \"control\"");
    REQUIRE(middle != line.npos);
    CHECK(line.find(receiver) < middle);
    CHECK(line.find(remedy) != line.npos);
  }

  std::vector<std::string> warnings;
  SmallBroker small;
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

TEST_CASE("the log names a connection that has paused a publisher for a second") {
  size_t reactor = 0;
  SUBCASE("on the publisher's reactor") {}
  SUBCASE("on another reactor") { reactor = 1; }
  // A pause reaches another reactor late, so the viewer needs room for the messages of a second.
  Options options = megabyte_options();
  options.max_pending *= 6;
  PausesWorld world(2, options);
  world.client->is_of_program = true;
  const SmallBroker::Pipe healthy = world.small.client(reactor, "SUB tick 1\r\n");
  const SmallBroker::Pipe viewer = world.small.connect(reactor);
  viewer->feed("CONNECT {\"verbose\":false,\"name\":\"viewer\"}\r\nSUB tick 1\r\n");
  world.small.settle();
  for (int round = 0; round < 2; ++round) {
    const uint64_t earlier_stalls = world.small[0].counters().stalled_clients;
    while (world.small[0].counters().stalled_clients == earlier_stalls) {
      world.outrun(viewer, 10);
      REQUIRE_FALSE(viewer->closed());
    }
    world.outrun(viewer, 900);
    CHECK(world.warnings.empty());
    world.outrun(viewer, 500);
    world.check_warning("viewer", "policy keep_newest");
    // After the viewer has kept up for a while, a new overload is reported again.
    world.warnings.clear();
    viewer->allow(SIZE_MAX);
    for (int ms = 0; ms < 200; ++ms) world.pass_a_millisecond();
    SmallBroker::now_ns() += 11 * kNsPerSecond;
    world.small.settle();
  }
}

TEST_CASE("with keep_newest, a slow connection causes neither a pause nor a warning") {
  Options options = megabyte_options();
  options.slow_consumer = {{.action = SlowConsumer::keep_newest}};
  PausesWorld world(1, options);
  world.client->is_of_program = true;
  const SmallBroker::Pipe viewer = world.small.client(0, "SUB tick 1\r\n");
  world.outrun(viewer, 3000);
  CHECK(world.small[0].counters().stalled_clients == 0);
  CHECK(world.warnings.empty());
  CHECK_FALSE(viewer->closed());
}

TEST_CASE("the log names an in-process client that has paused a publisher for a second") {
  PausesWorld world(2);
  world.client->is_of_program = true;
  const auto receiver = world.open(1, "plot");
  bool is_slow = true;
  const auto plotting = receiver->subscribe("tick", "", [&is_slow](const MessageView&) {
    if (!is_slow) return;
    // It outlasts a time slice by both clocks.
    const int64_t until_ns = net::coarse_clock_ns() + CallbackSlice::kLengthNs;
    while (net::coarse_clock_ns() < until_ns) continue;
    SmallBroker::now_ns() += CallbackSlice::kLengthNs;
  });
  REQUIRE(plotting.ok());
  world.small.settle();
  const Pauses& pauses = InprocClient::of(*world.client)->pauses();
  for (int round = 0; !pauses.has(Pause::full_inbox); ++round) {
    REQUIRE(round < 100);
    world.small.turn(1);
    for (int turn = 0; turn < 8; ++turn) {
      while (world.client->publish({.subject = "tick"}, "test").ok()) continue;
      world.small.turn(0);
    }
  }
  is_slow = false;
  int duration_ms = 1100;
  SUBCASE("for longer") {}
  SUBCASE("but not for less") { duration_ms = 900; }
  for (int ms = 0; ms < duration_ms; ms += 10) {
    SmallBroker::now_ns() += 10 * kNsPerMs;
    world.small.turn(0);
  }
  world.small.settle();
  if (duration_ms < 1000)
    CHECK(world.warnings.empty());
  else
    world.check_warning("plot", "keep_newest in its ClientOptions::slow_consumer");
}

}  // namespace client_pauses_test
