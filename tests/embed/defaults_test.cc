// Proves that a program with default options shares no store, keeps its clients through bursts and outages, and learns of both.
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

#include "tests/embed/host.h"
#include "tests/embed/traffic.h"
#include "tests/support/printed.h"

namespace defaults_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

size_t occurrences(const std::string& text, std::string_view part) {
  size_t count = 0;
  for (size_t at = text.find(part); at != std::string::npos; at = text.find(part, at + 1)) ++count;
  return count;
}

TEST_CASE("the library refuses JetStream without a store_dir, and names the former folder") {
  Options options = host_options();
  options.jetstream = {.enabled = true, .domain = "defaults"};
  const auto server = Server::create(options);
  REQUIRE(server.error_code() == Errc::invalid_config);
  CHECK(occurrences(server.error().text, "\":memory:\"") == 1);
  CHECK(occurrences(server.error().text,
                    (std::filesystem::temp_directory_path() / "nats").string()) == 1);
}

// Overloads a client with two subscriptions twice. Returns what was printed.
std::string survive_bursts(const Options& options, const ClientOptions& client_options) {
  Printed printed;
  Host host(Mode::poll, with_small_inboxes(options));
  const auto client = must(host.server->connect(client_options));
  size_t received = 0;
  uint64_t dropped_before = 0;
  const auto is_dropping = [&] { return client->status().dropped > dropped_before; };
  const auto on_message = [&](const MessageView&) {
    if (!is_dropping()) std::this_thread::sleep_for(5ms);
    ++received;
  };
  const Subscription one = must(client->subscribe("a", on_message));
  const Subscription two = must(client->subscribe("*", on_message));
  for (size_t burst = 1; burst <= 2; ++burst) {
    const auto sockets = flood(host, host.server->client_port());
    CHECK(host.until([&] {
      return received + client->status().dropped == 2 * kFlood * burst || client->closed();
    }));
    REQUIRE_FALSE(client->closed());
    CHECK(is_dropping());
    dropped_before = client->status().dropped;
  }
  const size_t before = received;
  must(client->publish("a", "later"));
  CHECK(host.until([&] { return received == before + 2; }));
  return printed.end();
}

TEST_CASE("an in-process client survives bursts, and says so on stderr if nothing else listens") {
  const std::string printed = survive_bursts(host_options(), {});
  CHECK(occurrences(printed, "messages are dropped") >= 2);
  CHECK(occurrences(printed, "messages are dropped") == occurrences(printed, "\n"));
  Lines log;
  CHECK(survive_bursts(log.logging(host_options(), LogLevel::error), {}) == "");
  CHECK(log.count("messages are dropped") >= 2);
  CHECK(survive_bursts(host_options(), {.on_error = [](const Error&) {}}) == "");
}

std::string url_of(const Host& host) {
  return "127.0.0.1:" + std::to_string(host.server->client_port());
}

TEST_CASE("a client over a socket reconnects without a limit, with one line for each outage") {
  Host host(Mode::socket, host_options());
  // Attempts fail in the client, so that no other process can take the port during the outage.
  std::atomic<int> failures_left = 0;
  ConnectOptions options{.timeout = kHostPatience, .reconnect_wait = 0ms, .reconnect_jitter = 0ms};
  options.get_login = [&]() -> Result<ClientLogin> {
    if (failures_left == 0) return ClientLogin();
    --failures_left;
    return Error{Errc::io, 0, "get_login", "the network is down"};
  };
  size_t lines = 2;
  SUBCASE("without on_error") {}
  SUBCASE("with on_error") {
    options.on_error = [](const Error&) {};
    lines = 0;
  }
  Printed printed;
  const auto client = must(pipit::connect(url_of(host), options));
  for (uint64_t outage = 1; outage <= 2; ++outage) {
    failures_left = 100;
    host.server->disconnect(client->id());
    CHECK(host.until([&] { return client->status().reconnects == outage || client->closed(); }));
    REQUIRE_FALSE(client->closed());
  }
  const std::string text = printed.end();
  CHECK(occurrences(text, "pipit: Client: reconnecting") == lines);
  CHECK(occurrences(text, "\n") == lines);
}

TEST_CASE("a burst of refusals takes one line, and a client that gives up says so") {
  Options options = host_options();
  options.authorization.users = {{.name = "ann", .permissions = {.publish = {.deny = {"no.*"}}}}};
  Host host(Mode::socket, options);
  Printed printed;
  const auto client = must(
      pipit::connect(url_of(host), {.user = "ann", .timeout = kHostPatience, .max_reconnects = 0}));
  for (int n = 0; n < 50; ++n) must(client->publish("no." + std::to_string(n), ""));
  must(client->flush(kHostPatience));
  host.stop();
  CHECK(host.until([&] { return client->closed(); }));
  const std::string text = printed.end();
  CHECK(occurrences(text, "Permissions Violation") == 1);
  CHECK(occurrences(text, "closed permanently") == 1);
}

}  // namespace defaults_test
