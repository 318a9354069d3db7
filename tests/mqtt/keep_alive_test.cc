// Proves that a program that is late with poll() does not lose the MQTT clients that kept their keep-alive.
#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <thread>

#include "tests/server/client_world.h"

namespace mqtt_keep_alive_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::literals;

void poll_after(PollHost& host, std::chrono::milliseconds frame, int times) {
  for (int i = 0; i < times; ++i) {
    std::this_thread::sleep_for(frame);
    REQUIRE(host.server->poll().ok());
  }
}

TEST_CASE("a PINGREQ that waits for the next poll() keeps its client connected") {
  Options options = local_options();
  options.mqtt.host = "127.0.0.1";
  options.mqtt.port = -1;
  options.jetstream.enabled = true;
  options.jetstream.store_dir = ":memory:";
  PollHost host(options);
  const auto client = host.server->connect();
  REQUIRE(client.ok());
  const auto work = client.value()->subscribe(
      "work", [](const MessageView&) { std::this_thread::sleep_for(5ms); });
  REQUIRE(work.ok());
  Talk valve(host.server->mqtt_port());
  valve.say("\x10\x11\0\4MQTT\4\2\0\2\0\5valve"s);  // a keep-alive of 2 s
  REQUIRE(valve.hears(host, "\x20\2\0\0"s));
  poll_after(host, 20ms, 4);
  SUBCASE("an idle server") {}
  SUBCASE("a server that does its own work first") { publish(*client.value(), "work", ""); }

  valve.say("\xc0\0"s);
  poll_after(host, 3100ms, 1);
  poll_after(host, 20ms, 4);
  REQUIRE(valve.hears(host, "\xd0\0"s));
  valve.say("\x82\6\0\1\0\1a\0"s);
  CHECK(valve.hears(host, "\x90\3\0\1\0"s));
}

}  // namespace mqtt_keep_alive_test
