// Proves that what a program publishes before Server::start() reaches the stored sessions.
#include <doctest/doctest.h>

#include <string>

#include "tests/server/client_world.h"
#include "tests/support/temp_dir.h"

namespace mqtt_start_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::string_literals;

// CONNECT of "valve", without a clean session.
std::string login() { return "\x10\x11\0\4MQTT\4\0\0\0\0\5valve"s; }

// The stream keeps nothing, so the session cannot get these messages from there later.
void store_a_session(ThreadsHost& host) {
  const auto client = host.server->connect();
  REQUIRE(client.ok());
  const std::string stream = R"({"name":"orders","retention":"interest"})";
  REQUIRE(client.value()->request("$JS.API.STREAM.CREATE.orders", stream, kLong).ok());
  Talk valve(host.server->mqtt_port());
  valve.say(login() + "\x82\x0b\0\1\0\6orders\1"s);
  REQUIRE(valve.hears(host, "\x90\3\0\1\1"s));
}

TEST_CASE("clients in the process wait for the stored sessions") {
  const TempDir folder;
  Options options = local_options();
  options.reactors = 2;
  options.mqtt.host = "127.0.0.1";
  options.mqtt.port = -1;
  options.jetstream.enabled = true;
  options.jetstream.store_dir = folder.path().string();
  ThreadsHost host(options);
  store_a_session(host);
  host.server.reset();

  host.server = made(options);  // not started yet
  Server& server = *host.server;
  const auto first = server.connect();
  const auto second = server.connect();  // on the other reactor
  REQUIRE((first.ok() && second.ok()));
  publish(*first.value(), "orders", "before");
  publish(*second.value(), "orders", "before");
  REQUIRE(server.start().ok());
  REQUIRE((first.value()->flush(kLong).ok() && second.value()->flush(kLong).ok()));
  REQUIRE(first.value()->request("orders", "after", kLong).ok());

  Talk valve(server.mqtt_port());
  valve.say(login());
  REQUIRE(valve.hears(host, "\x20\2\1\0"s));  // its session is present
  CHECK(valve.hears(host, "before"));
  CHECK(valve.hears(host, "before"));
  CHECK(valve.hears(host, "after"));
}

}  // namespace mqtt_start_test
