#include "jetstream/follow/remote_wire.h"

#include <doctest/doctest.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <thread>
#include <utility>

#include "tests/jetstream/followers_server.h"

namespace pipit::js::follow_test {

// Only ThreadSanitizer detects the race.
TEST_CASE("a follower does not race with a reactor task that outlives the shutdown") {
  sim::SimVfs disk(1);
  sim::SimClock clock;
  Server server(disk, clock);
  std::atomic<bool> has_returned{false};  // relaxed, so that it does not synchronise the threads
  std::thread reactor;
  Homes homes;
  homes.add(server.shard, [&](std::function<void()> task) {
    reactor = std::thread([&has_returned, task = std::move(task)] {
      while (!has_returned.load(std::memory_order_relaxed)) std::this_thread::yield();
      task();
    });
    return true;
  });
  homes.running();
  homes.stop();
  const std::function<void()> wake = [] {};
  const auto wire = std::make_shared<RemoteWire>(homes, 0, wake, RemoteWire::kMostBytes);
  SUBCASE("is_heard") { CHECK_FALSE(wire->is_heard("origin")); }
  SUBCASE("ask") { CHECK_FALSE(wire->ask("origin", "reply", "", "")); }
  has_returned.store(true, std::memory_order_relaxed);
  reactor.join();
}

// A subscription would outlive its receiver, which is a member of the wire.
TEST_CASE("a step that overlaps the end of a mirror subscribes to nothing") {
  struct CountingHost final : Host {
    void publish(const HostMessage&) override {}
    bool has_interest(std::string_view) override { return true; }
    Subscription subscribe(std::string_view, std::string_view, Receiver&) override {
      ++subscriptions;
      return 1;
    }
    void unsubscribe(Subscription) override { --subscriptions; }
    void wake_at(int64_t) override {}
    int subscriptions = 0;
  } host;
  sim::SimVfs disk(1);
  sim::SimClock clock;
  Server server(disk, clock);
  server.shard.move_in(host);
  const std::function<void()> wake = [] {};
  const auto wire = std::make_shared<RemoteWire>(server.homes, 0, wake, RemoteWire::kMostBytes);
  wire->listen("deliveries");
  REQUIRE(wire->ask("origin", "reply", "", ""));
  REQUIRE(host.subscriptions == 2);
  wire->close({});
  SUBCASE("listen") { wire->listen("deliveries"); }
  SUBCASE("ask") { (void)wire->ask("origin", "reply", "", ""); }
  CHECK(host.subscriptions == 0);
}

}  // namespace pipit::js::follow_test
