// Proves Server::reload(): what it changes holds for who comes and for who is there, in each run
// mode; what it cannot change is named; and an error of any kind changes nothing.
#include <doctest/doctest.h>

#include <atomic>
#include <functional>
#include <thread>
#include <vector>

#include "tests/server/embedded.h"
#include "tests/support/latch.h"
#include "tests/support/temp_dir.h"

namespace reload_test {

using namespace pipit;
using namespace pipit::test;

namespace {

const std::string kConnect = "CONNECT {\"verbose\":false}\r\nPING\r\n";

}  // namespace

TEST_CASE_TEMPLATE("new limits hold for who comes and for who is there", Host, ThreadsHost, UvHost,
                   PollHost) {
  Options options = local_options();
  options.max_payload = 100;
  Host host(options);
  if constexpr (std::is_same_v<Host, PollHost>) options.reactors = 0;
  if constexpr (std::is_same_v<Host, UvHost>) options.loop = &host.loop;
  Talk old(host.server->client_port()), other(host.server->client_port());
  for (Talk* talk : {&old, &other}) {
    talk->say(kConnect);
    CHECK(talk->hears(host, "PONG"));
  }
  const auto reload = [&host, &options] {
    std::atomic<bool> done{false};
    const auto reloaded = host.server->reload(options, [&done] { done = true; });
    REQUIRE_MESSAGE(reloaded.ok(), reloaded.error().text);
    const Deadline deadline(kPatience);
    while (!done && deadline.remaining_ms() > 0) host.run_a_little(deadline);
    REQUIRE(done);
  };
  Talk wordy(host.server->client_port());
  wordy.say(kConnect);
  CHECK(wordy.hears(host, "PONG"));
  options.max_payload = 10;
  options.max_control_line = 1000;
  reload();
  wordy.say("PUB " + std::string(1001, 'a') + " 0\r\n\r\n");
  CHECK(wordy.hears(host, "-ERR 'maximum control line exceeded'"));
  Talk newer(host.server->client_port());
  CHECK(newer.hears(host, "\"max_payload\":10"));
  old.say("PUB a 11\r\n");
  CHECK(old.hears(host, "-ERR 'Maximum Payload Violation'"));
  options.authorization.token = "secret";
  reload();
  CHECK(other.sees_the_end(host));
  CHECK(other.heard().find("-ERR") == std::string::npos);
  Talk refused(host.server->client_port());
  CHECK(refused.hears(host, "\"max_payload\":10"));
  refused.say(kConnect);
  CHECK(refused.hears(host, "-ERR 'Authorization Violation'"));
  Talk accepted(host.server->client_port());
  accepted.say("CONNECT {\"verbose\":false,\"auth_token\":\"secret\"}\r\nPING\r\n");
  CHECK(accepted.hears(host, "PONG"));
}

TEST_CASE("clients beyond a lower max_connections are disconnected, those in the process stay") {
  Options options = local_options();
  options.reactors = 2;
  Latch gone(2);
  options.on_event = [&gone](const ConnectionEvent& event) {
    if (event.reason == "Maximum Connections Exceeded") gone.count_down();
  };
  ThreadsHost host(options);
  auto inside = host.server->connect();
  REQUIRE(inside.ok());
  std::vector<Talk> talks;
  for (int i = 0; i < 4; ++i) {
    talks.emplace_back(host.server->client_port()).say(kConnect);
    REQUIRE(talks.back().hears(host, "PONG\r\n"));
  }
  options.max_connections = 3;
  REQUIRE(host.server->reload(options).ok());
  gone.wait();
  int stayed = 0;
  for (Talk& talk : talks) {
    talk.say("PING\r\n");
    stayed += talk.hears(host, "PONG\r\n") ? 1 : 0;
  }
  CHECK(stayed == 2);
  CHECK(inside.value()->flush(kPatience).ok());
}

TEST_CASE("what a running server cannot change is named, and nothing is changed") {
  Options options = local_options();
  options.max_payload = 100;
  ThreadsHost host(options);
  const auto fault = [&](const std::function<void(Options&)>& change) {
    Options other = options;
    other.max_payload = 50;
    change(other);
    const auto result = host.server->reload(other);
    REQUIRE_FALSE(result.ok());
    CHECK(std::string_view(result.error().where) == "Server::reload");
    return result.error().text;
  };
  const std::string cannot = "a running server cannot change ";
  CHECK(fault([](Options& o) { o.host = "0.0.0.0"; }) == cannot + "host");
  CHECK(fault([](Options& o) { o.port = 4333; }) == cannot + "port");
  CHECK(fault([](Options& o) { o.dont_listen = true; }) == cannot + "dont_listen");
  uv_loop_t loop;
  CHECK(fault([&loop](Options& o) { o.loop = &loop; }).ends_with("loop"));
  CHECK(fault([](Options& o) { o.server_name = "x"; }) == cannot + "server_name");
  CHECK(fault([](Options& o) { o.reactors = 2; }) == cannot + "reactors");
  CHECK(fault([](Options& o) { o.http_port = -1; }) == cannot + "http_port");
  CHECK(fault([](Options& o) {
          o.no_header_support = true;
          o.websocket.port = -1;
          o.websocket.no_tls = true;
        }) == cannot + "no_header_support, websocket.port, websocket.no_tls");
  CHECK(fault([](Options& o) { o.max_pending = 10; }).find("max_payload") != std::string::npos);
  Talk client(host.server->client_port());
  CHECK(client.hears(host, "\"max_payload\":100"));
}

TEST_CASE("clients in the process meet the new limits, those that come and those that are there") {
  Options options = local_options();
  options.reactors = 0;
  auto server = started(options);
  auto early = server->connect();
  REQUIRE(early.ok());
  options.max_payload = 10;
  options.max_connections = 1;
  REQUIRE(server->reload(options).ok());
  CHECK(server->connect().error().code == Errc::exhausted);
  options.max_connections = 2;
  REQUIRE(server->reload(options).ok());
  auto late = server->connect();
  REQUIRE(late.ok());
  CHECK(late.value()->publish("a", "01234567890").error().code == Errc::exhausted);
  CHECK(early.value()->publish("a", "01234567890").error().code == Errc::exhausted);
  options.max_payload = 11;
  REQUIRE(server->reload(options).ok());
  for (const auto& client : {&early, &late})
    CHECK(client->value()->publish("a", "01234567890").ok());
}

TEST_CASE("beside JetStream max_payload changes as ever, of JetStream its limits alone") {
  const TempDir folder;
  Options options = local_options();
  options.jetstream.enabled = true;
  options.jetstream.store_dir = folder.path().string();
  ThreadsHost host(options);
  options.max_payload = 100;
  options.jetstream.duplicate_window_max_ns = 60 * kNsPerSecond;
  CHECK(host.server->reload(options).ok());
  Talk client(host.server->client_port());
  const std::string asked = R"({"name":"S","subjects":["s"],"duplicate_window":120000000000})";
  client.say("CONNECT {\"verbose\":false}\r\nSUB r 1\r\nPUB $JS.API.STREAM.CREATE.S r " +
             std::to_string(asked.size()) + "\r\n" + asked + "\r\n");
  CHECK(client.hears(host, "larger then server limit of 1m0s"));
  options.jetstream.max_ack_pending = 5;
  options.jetstream.default_max_consumers = 1;
  CHECK(host.server->reload(options).ok());
  const std::string stream = R"({"name":"T","subjects":["t"]})";
  const auto ask = [&client](const std::string& subject, const std::string& body) {
    client.say("PUB $JS.API." + subject + " r " + std::to_string(body.size()) + "\r\n" + body +
               "\r\n");
  };
  const auto add = [&ask](const std::string& name, const std::string& more) {
    ask("CONSUMER.CREATE.T." + name, R"({"stream_name":"T","config":{"ack_policy":"explicit",)" +
                                         more + R"("durable_name":")" + name + "\"}}");
  };
  ask("STREAM.CREATE.T", stream);
  add("c", R"("max_ack_pending":6,)");
  CHECK(client.hears(host, "consumer max ack pending exceeds system limit of 5"));
  add("c", "");
  CHECK(client.hears(host, R"("max_ack_pending":5,)"));
  add("d", "");
  CHECK(client.hears(host, "maximum consumers limit reached"));
  options.jetstream.domain = "hub";
  CHECK(host.server->reload(options).error().text ==
        "a running server cannot change jetstream.domain");
}

TEST_CASE("reload() at any time: before start(), by many threads, after stop()") {
  Options options = local_options();
  options.reactors = 2;
  auto server = made(options);
  options.max_payload = 200;
  CHECK(server->reload(options).ok());
  REQUIRE(server->start().ok());
  std::vector<std::thread> threads;
  for (int i = 0; i < 4; ++i)
    threads.emplace_back([&, own = options, i]() mutable {
      for (int n = 0; n < 50; ++n) {
        own.max_payload = 1000 * i + n;
        own.debug = n % 2 == 0;
        CHECK(server->reload(own).ok());
        CHECK(server->connect().ok());
      }
    });
  for (std::thread& thread : threads) thread.join();
  server->stop();
  CHECK(server->reload(options).error().code == Errc::closed);
}

}  // namespace reload_test
