// Proves what a program may expect of its own clients besides random_programs_test.cc: who counts as slow, what an end waits for,
// how a worker reports, and that options take effect.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "pipit_config.h"
#include "tests/embed/host.h"
#include "tests/embed/traffic.h"
#include "tests/support/latch.h"
#include "tests/support/tcp_client.h"
#include "tests/support/temp_dir.h"

namespace own_client_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

// -- Bursts

TEST_CASE("slow callbacks make a slow consumer, which is logged, and others get everything") {
  Lines errors;
  Host host(Mode::poll, errors.logging(with_small_inboxes(host_options()), LogLevel::error));
  const Counter slow(host, "a", 2ms), quick(host, "a");
  const auto sockets = flood(host, host.server->client_port());
  CHECK(quick.gets(host, kFlood));
  CHECK_FALSE(slow.client->closed());
  CHECK(slow.client->status().dropped > 0);
  CHECK(errors.count("callbacks are too slow, so messages are dropped") > 0);
}

TEST_CASE("with no_fast_producer_stall a burst is dropped, and the client stays") {
  Options options = with_small_inboxes(host_options());
  options.no_fast_producer_stall = true;
  Host host(Mode::poll, options);
  const Counter counter(host, "a");
  const auto publisher = host.client();
  for (size_t n = 0; n < kFlood; ++n) must(publisher->publish("a", "x"));
  host.call([&] { return counter.client->flush(kHostPatience); });
  CHECK(counter.count < kFlood);
}

TEST_CASE("a burst arrives whoever passes it on") {
  Options options = with_small_inboxes(host_options(":memory:"));
  options.mqtt.port = PIPIT_MQTT ? -1 : 0;
  options.leafnodes.port = PIPIT_LEAF ? -1 : 0;
  options.server_name = "hub";
  Host host(Mode::two_reactors, options);
  SUBCASE("a stream that republishes") {
    const Counter counter(host, "b");
    must(JetStream(*counter.client, kHostPatience)
             .create_stream({.name = "a", .more = R"("republish":{"src":"a","dest":"b"})"}));
    const auto sockets = flood(host, host.server->client_port());
    CHECK(counter.gets(host, kFlood));
  }
#if PIPIT_MQTT
  SUBCASE("MQTT") {
    const Counter counter(host, "a");
    const auto sockets = flood(host, host.server->mqtt_port(), true);
    CHECK(counter.gets(host, kFlood));
  }
#endif
#if PIPIT_LEAF
  SUBCASE("a leaf link") {
    const Counter counter(host, "a");
    Options edge_options = host_options();
    edge_options.leafnodes.remotes.emplace_back().urls = {
        "nats://127.0.0.1:" + std::to_string(host.server->leafnode_port())};
    const Host edge(Mode::one_reactor, edge_options);
    const Subscription echo = must(counter.client->subscribe(
        "joined", [&](const MessageView& asked) { (void)counter.client->respond(asked, ""); }));
    const auto asker = edge.client();
    REQUIRE(host.until([&] { return asker->request("joined", "", kHostPatience).ok(); }));
    const auto sockets = flood(host, edge.server->client_port());
    CHECK(counter.gets(host, kFlood));
  }
#endif
}

TEST_CASE("under a memory_limit a burst reaches many clients, and closes none") {
  Options options = host_options();
  options.memory_limit = 32 << 20;
  Host host(Mode::poll, options);
  std::vector<std::unique_ptr<Counter>> counters(24);
  for (auto& counter : counters) counter = std::make_unique<Counter>(host, "a");
  const auto sockets = flood(host, host.server->client_port());
  for (const auto& counter : counters) CHECK(counter->gets(host, kFlood));
}

TEST_CASE("a callback passes on a long burst, at twice its size") {
  Host host(Mode::poll, with_small_inboxes(host_options()));
  const Counter counter(host, "b");
  const auto relay = host.client();
  const std::string larger(300, 'x');
  size_t passed = 0, refused = 0;
  const Subscription passes = must(relay->subscribe("a", [&](const MessageView&) {
    // What follows a call of another thread has to wait in the queue.
    if (++passed == kEach) std::thread([&] { CHECK(relay->publish("c", "").ok()); }).join();
    if (!relay->publish("b", larger).ok()) ++refused;
  }));
  const auto sockets = flood(host, host.server->client_port());
  CHECK(host.until([&] { return counter.count + refused == kFlood || counter.client->closed(); }));
  CHECK(counter.count == kFlood);
}

// -- Ending

TEST_CASE("lame duck mode closes the program's clients after all others") {
  std::vector<std::string> gone;
  Options options = host_options();
  options.on_event = [&](const ConnectionEvent& event) {
    if (event.kind == ConnectionEvent::Kind::disconnected) gone.emplace_back(event.host);
  };
  Host host(Mode::poll, options);
  const Counter first(host, "a"), second(host, "a"), third(host, "a");
  const auto sockets = flood(host, host.server->client_port());
  REQUIRE(first.gets(host, kFlood));
  host.server->lame_duck(nullptr);
  REQUIRE(host.until([&] { return gone.size() == kSockets + 3; }));
  CHECK(std::ranges::find(gone, "in-process") - gone.begin() == kSockets);
}

TEST_CASE("a stop stores the queued messages, although a subscriber reads nothing") {
  constexpr size_t kCount = 3000;
  const TempDir store;
  Options options = host_options(store.path().string());
  options.max_pending = 32 << 20;
  {
    Host host(Mode::poll, options);
    const auto client = host.client();
    host.call([&] { return JetStream(*client, kHostPatience).create_stream({.name = "a"}); });
    TcpClient silent = dialed(host.server->client_port());
    silent.send("SUB a 1\r\nSUB a 2\r\nSUB a 3\r\nSUB a 4\r\nSUB a 5\r\nPING\r\n");
    std::string heard;
    REQUIRE(host.until([&] {
      silent.receive(heard, Deadline(0ms));
      return heard.find("PONG") != std::string::npos;
    }));
    std::thread([&] {
      for (size_t n = 0; n < kCount; ++n) CHECK(client->publish("a", std::string(4000, 'x')).ok());
    }).join();
    SUBCASE("stop()") { host.server->stop(); }
    SUBCASE("a destructor on another thread") {
      std::thread([&] { host.server.reset(); }).join();
    }
  }
  const Host next(Mode::one_reactor, options);
  const auto client = next.client();
  CHECK(must(JetStream(*client, kHostPatience).stream("a")).messages == kCount);
}

// -- Workers

struct Queue {
  explicit Queue(Mode mode, ConsumerConfig worker = {})
      : host(mode, log.logging(host_options(":memory:"), LogLevel::error)) {
    worker.name = "w";
    host.call(
        [&] { return js.create_stream({.name = "JOBS", .retention = Retention::workqueue}); });
    host.call([&] { return js.create_consumer("JOBS", worker); });
    host.call([&] { return js.publish("JOBS", "first"); });
  }

  Lines reports, log;
  Host host;
  const std::unique_ptr<Client> client =
      host.client([this](const Error& error) { reports.add(error.text); });
  JetStream js{*client, kHostPatience};
};

TEST_CASE("a job that has answered is not kept alive") {
  for (const Mode mode : {Mode::one_reactor, Mode::socket}) {
    Queue queue(mode, {.ack_wait = 60ms});
    const auto other = queue.host.client();
    JetStream answers(mode == Mode::socket ? *queue.client : *other);
    // The job "first" answers and stays. The reports of "second" show that time passes.
    std::atomic<int> late_reports{0}, other_reports{0};
    std::string answered;
    const Subscription spy = must(other->subscribe("$JS.ACK.>", [&](const MessageView& answer) {
      if (answer.payload != "+WPI")
        answered = answer.subject;
      else if (!answered.empty())
        ++(answer.subject == answered ? late_reports : other_reports);
    }));
    must(other->flush(kHostPatience));
    must(queue.js.publish("JOBS", "second"));
    Latch over;
    const Subscription worker =
        must(queue.js.work("JOBS", "w", {.concurrency = 2}, [&](const MessageView& job) {
          if (job.payload == "first") CHECK(answers.nak(job, 1h).ok());
          over.wait();
        }));
    CHECK(queue.host.until([&] { return other_reports >= 5; }));
    // Two clients have no common order.
    CHECK(late_reports <= (mode == Mode::socket ? 0 : 1));
    over.count_down();
  }
}

TEST_CASE("a job that throws, and a worker that ends without on_end, are reported") {
  for (const Mode mode : {Mode::poll, Mode::socket}) {
    Queue queue(mode, {.max_deliver = 2});
    const Subscription throws = must(queue.js.work("JOBS", "w", {}, [](const MessageView& job) {
      if (JetStream::delivery(job)->attempt == 1) throw std::runtime_error("no paper");
      throw 7;  // NOLINT(bugprone-std-exception-baseclass)
    }));
    const Subscription misspelt = must(queue.js.work("JOBS", "v", {}, [](const MessageView&) {}));
    CHECK(queue.host.until([&] { return queue.reports.count() == 3; }));
    CHECK(queue.reports.count("consumer w of stream JOBS has thrown: no paper") == 1);
    CHECK(queue.reports.count("does not derive from std::exception") == 1);
    CHECK(queue.reports.count("consumer v of stream JOBS has ended: there is no such") == 1);
    if (mode == Mode::socket) continue;
    queue.host.stop();
    CHECK(queue.reports.count() == 3);
    CHECK(queue.log.count() == 3);
  }
}

TEST_CASE("a worker's destructor ends the waits of its job, and runs no callback") {
  for (const Mode mode : {Mode::poll, Mode::libuv}) {
    Queue queue(mode);
    const auto other = queue.host.client();
    const Counter silent(queue.host, "silent");
    std::vector<Errc> codes;
    const auto note = [&](const auto& result) {
      codes.push_back(result ? Errc::ok : result.error().code);
    };
    {
      const Subscription worker = must(queue.js.work("JOBS", "w", {}, [&](const MessageView& job) {
        note(other->request("silent", "", 1h));
        note(queue.client->flush(1h));
        note(queue.js.ack_and_wait(job));
        note(queue.js.ack(job));
      }));
      REQUIRE(queue.host.until([&] { return silent.count == 1; }));
      must(other->publish("silent", ""));
    }
    CHECK(silent.count == 1);
    CHECK(codes == std::vector{Errc::closed, Errc::closed, Errc::closed, Errc::ok});
    CHECK(queue.host.call([&] { return queue.js.stream("JOBS"); }).messages == 0);
  }
}

// -- Options

TEST_CASE("start_seq and start_time take effect without deliver") {
  Host host(Mode::one_reactor, host_options(":memory:"));
  const auto client = host.client();
  JetStream js(*client, kHostPatience);
  must(js.create_stream({.name = "E"}));
  for (int n = 0; n < 10; ++n) must(js.publish("E", "x"));
  const StoredTime ninth = must(js.message("E", 9)).time;
  const auto first_of = [&](ReadOptions options) {
    std::atomic<uint64_t> first{0};
    const Subscription reader =
        must(js.read_ordered("E", std::move(options), [&](const MessageView& message) {
          if (first == 0) first = JetStream::delivery(message)->stream_seq;
        }));
    CHECK(host.until([&] { return first != 0; }));
    return first.load();
  };
  CHECK(first_of({.start_seq = 8}) == 8);
  CHECK(first_of({.start_time = ninth}) == 9);
  CHECK(first_of({.deliver = DeliverFrom::last, .start_seq = 8}) == 10);
  CHECK(must(js.create_consumer("E", {.start_time = ninth})).pending == 2);

  must(js.create_consumer("E", {.name = "old"}));
  for (const auto& [name, pending] : {std::pair("new", 3U), std::pair("old", 10U)}) {
    ConsumerConfig config{.name = name, .start_seq = 8};
    for (int again = 0; again < 2; ++again)
      CHECK(must(js.create_consumer("E", config)).pending == pending);
    config.max_deliver = 7;
    CHECK_FALSE(js.create_consumer("E", config).ok());
    CHECK(must(js.update_consumer("E", config)).config.max_deliver == 7);
  }
  CHECK_FALSE(js.create_consumer("E", {.name = "new", .start_seq = 9, .max_deliver = 7}).ok());
  must(js.create_stream({.name = "Q", .retention = Retention::workqueue}));
  must(js.create_consumer("Q", {.name = "w", .start_seq = 8}));
}

TEST_CASE("the log names each port that serves only loopback") {
  // The server is not started, so it accepts nobody.
  const auto notices = [](const std::string& config) {
    Lines lines;
    must(Server::create(lines.logging(must(parse_options(config)), LogLevel::info)));
    return lines.count("serves only loopback");
  };
  const std::string local = "listen: \"127.0.0.1:-1\"\n";
  CHECK(notices(local + "listeners: [{protocol: nats, listen: -1}]") == 1);
  CHECK(notices(local + "listeners: [{protocol: nats, listen: \"127.0.0.1:-1\"}]") == 0);
  CHECK(notices(local + "listeners: [{protocol: nats, listen: \"0.0.0.0:-1\"}]") == 0);
  CHECK(notices("port: -1, listeners: [{protocol: nats, listen: -1}]") == 2);
  CHECK(notices(local + "http_port: -1") == 0);
  if (PIPIT_WEBSOCKET) CHECK(notices(local + "websocket {port: -1, no_tls: true}") == 1);
  if (PIPIT_LEAF) CHECK(notices(local + "leafnodes {port: -1}") == 1);
}

}  // namespace own_client_test
