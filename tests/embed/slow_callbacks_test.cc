// Proves that slow callbacks share their reactor, that a client with on_error survives them, and that errors reach the program.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "pipit/jetstream.h"
#include "pipit/key_value.h"
#include "pipit/service.h"
#include "tests/embed/host.h"
#include "tests/embed/traffic.h"

namespace slow_callbacks_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

auto noting(Lines& lines) {
  return [&lines](const Error& error) { lines.add(error.text); };
}

TEST_CASE("poll() returns after a few slow callbacks, of messages or of timeouts") {
  constexpr size_t kCount = 60;
  Host host(Mode::poll, host_options());
  const auto client = host.client();
  const Counter silent(host, "silent");
  size_t calls = 0, before = 0, most = 0;
  const auto work = [&](const auto&) {
    std::this_thread::sleep_for(5ms);
    ++calls;
  };
  const Subscription rows = must(client->subscribe("rows", work));
  SUBCASE("messages") {
    for (size_t n = 0; n < kCount; ++n) must(client->publish("rows", ""));
  }
  SUBCASE("timeouts") {
    for (size_t n = 0; n < kCount; ++n) must(client->request("silent", "", 0ms, work));
  }
  CHECK(host.until([&] {
    most = std::max(most, calls - before);
    return (before = calls) == kCount;
  }));
  CHECK(most <= kCount / 3);
}

TEST_CASE("poll() runs no more callbacks after a slow one than it usually does") {
  constexpr size_t kCount = 12'000, kMostInPoll = 4096;
  for (size_t slow_one = 100; slow_one < kMostInPoll; slow_one += 500) {
    Host host(Mode::poll, host_options());
    const auto client = host.client();
    size_t calls = 0, before = 0, most = 0;
    const Subscription rows = must(client->subscribe("rows", [&](const MessageView&) {
      if (++calls == slow_one) std::this_thread::sleep_for(12ms);
    }));
    for (size_t n = 0; n < kCount; ++n) must(client->publish("rows", ""));
    CHECK(host.until([&] {
      most = std::max(most, calls - before);
      return (before = calls) == kCount;
    }));
    CHECK(most <= kMostInPoll);
  }
}

TEST_CASE("a new connection gets its PONG while slow callbacks have a backlog") {
  Host host(Mode::poll, host_options());
  const Counter slow(host, "a", 5ms);
  for (int n = 0; n < 2000; ++n) must(slow.client->publish("a", ""));
  TcpClient other = dialed(host.server->client_port());
  other.send("PUB a 0\r\n\r\nPING\r\n");
  std::string heard;
  CHECK(host.until([&] {
    other.receive(heard, Deadline(0ms));
    return heard.find("PONG") != std::string::npos;
  }));
  CHECK(slow.count < 200);
}

TEST_CASE("blocking callbacks get one warning with the subject and the remedy") {
  Lines warnings;
  Host host(Mode::poll, warnings.logging(host_options(), LogLevel::warning));
  const Counter slow(host, "rows.*", 130ms);
  for (int n = 0; n < 3; ++n) must(slow.client->publish("rows.new", ""));
  CHECK(slow.gets(host, 3));
  CHECK(warnings.count("subject: rows.new") == 1);
  CHECK(warnings.count("subscribe_sync()") == 1);
}

TEST_CASE("one publisher waits for slow callbacks, however long its burst is") {
  constexpr size_t kCount = 1200;
  Options options = host_options();
  options.max_pending = 4 << 20;
  Host host(Mode::poll, options);
  const Counter slow(host, "a", 1ms);
  TcpClient socket = dialed(host.server->client_port());
  const std::string one = "PUB a 16000\r\n" + std::string(16000, 'x') + "\r\n";
  host.beside([&] {
    for (size_t n = 0; n < kCount; ++n) socket.send(one);
  });
  CHECK(slow.gets(host, kCount));
}

TEST_CASE("a stream that republishes a burst does not overrun slow callbacks") {
  constexpr size_t kBatches = 40, kInBatch = 25;
  Options options = host_options(":memory:");
  options.max_pending = 4 << 20;
  Host host(Mode::one_reactor, options);
  const Counter slow(host, "out", 1ms);
  const auto client = host.client();
  must(client->request("$JS.API.STREAM.CREATE.S",
                       R"({"name":"S","subjects":["in"],"republish":{"src":"in","dest":"out"}})",
                       kHostPatience));
  const std::string row(16000, 'x');
  for (size_t batch = 0; batch < kBatches; ++batch) {
    for (size_t n = 1; n < kInBatch; ++n) must(client->publish("in", row));
    must(client->request("in", row, kHostPatience));
  }
  CHECK(slow.gets(host, kBatches * kInBatch));
}

TEST_CASE("the program's own publishers keep waiting for a slow consumer") {
  constexpr size_t kPublishers = 8, kOfEach = 50;
  Options options = with_small_inboxes(host_options());
  options.max_pending = 128 << 10;
  Host host(Mode::poll, options);
  const Counter slow(host, "a", 5ms);
  for (size_t publisher = 0; publisher < kPublishers; ++publisher)
    std::thread([&] {
      const auto client = host.client();
      for (size_t n = 0; n < kOfEach; ++n) CHECK(client->publish("a", std::string(1000, 'x')).ok());
    }).join();
  CHECK(slow.gets(host, kPublishers * kOfEach));
}

// A client with on_error whose callback for "a" is slow until `is_slow` is cleared.
struct Overloaded {
  explicit Overloaded(const Options& options, const char* queue = "",
                      const std::vector<SlowConsumerRule>& rules = {})
      : host(Mode::poll, log.logging(options, LogLevel::error)),
        client(must(host.server->connect({.slow_consumer = rules, .on_error = noting(errors)}))),
        rows(must(client->subscribe("a", queue, [this](const MessageView&) {
          if (is_slow) std::this_thread::sleep_for(5ms);
          ++received;
        }))) {}
  void await_overload() {
    REQUIRE(host.until([&] { return errors.count() > 0; }));
  }
  void check_recovery(size_t sent) {
    is_slow = false;
    CHECK(host.until(
        [&] { return received + client->status().dropped == sent || client->closed(); }));
    CHECK(client->status().last_error.code == Errc::slow_consumer);
    CHECK(errors.count("messages are dropped: a") == errors.count());
    CHECK(log.count("messages are dropped: a") > 0);
    const size_t before = received;
    must(client->publish("a", "later"));
    CHECK(host.until([&] { return received == before + 1; }));
  }

  Lines log, errors;
  bool is_slow = true;
  size_t received = 0;
  Host host;
  std::unique_ptr<Client> client;
  Subscription rows;
};

TEST_CASE("with on_error an overload drops plain messages, but no reply or stored message") {
  for (const char* queue : {"", "workers"}) {
    Overloaded program(with_small_inboxes(host_options(":memory:")), queue);
    Host& host = program.host;
    const auto other = host.client();
    JetStream js(*program.client, kHostPatience);
    host.call([&] { return js.create_stream({.name = "S"}); });
    size_t stored = 0;
    const Subscription reader =
        host.call([&] { return js.read_ordered("S", {}, [&](const MessageView&) { ++stored; }); });
    const std::string inbox = program.client->new_inbox();
    const SyncSubscription replies = must(program.client->subscribe_sync(inbox));
    const auto sockets = flood(host, host.server->client_port());
    program.await_overload();
    for (int n = 0; n < 10; ++n) must(other->publish("S", std::string(1000, 's')));
    must(other->publish(inbox, std::string(10'000, 'r')));
    program.is_slow = false;
    CHECK(host.until([&] { return stored == 10 && replies.pending() == 1; }));
    program.check_recovery(kFlood);
  }
}

TEST_CASE("with on_error a client drops messages before memory_limit would close it") {
  constexpr size_t kBatches = 4, kInBatch = 150, kPublishers = 40;
  Options options = host_options();
  options.memory_limit = 32 << 20;
  options.max_pending = 128 << 20;
  Overloaded program(options);
  std::string batch;
  for (size_t n = 0; n < kInBatch; ++n) batch += "PUB a 2000\r\n" + std::string(2000, 'x') + "\r\n";
  std::vector<TcpClient> sockets;
  while (sockets.size() < kPublishers)
    sockets.push_back(dialed(program.host.server->client_port()));
  program.host.beside([&] {
    for (size_t n = 0; n < kBatches; ++n)
      for (TcpClient& socket : sockets) socket.send(batch);
  });
  program.await_overload();
  program.check_recovery(kBatches * kInBatch * kPublishers);
}

TEST_CASE("a disconnect rule closes a client with on_error, and the errors name the remedy") {
  Overloaded program(with_small_inboxes(host_options()), "", {{"a", SlowConsumer::disconnect}});
  const auto sockets = flood(program.host, program.host.server->client_port());
  program.await_overload();
  CHECK(program.client->closed());
  CHECK(program.client->status().dropped == 0);
  CHECK(program.errors.count("subscribe_sync()") == 1);
  CHECK(program.log.count("subscribe_sync()") == 1);
  CHECK(program.client->publish("a", "").error().text.find("`disconnect` rule") !=
        std::string::npos);
}

TEST_CASE("a consumer or watch that fails without on_end reports to on_error") {
  for (const Mode mode : {Mode::one_reactor, Mode::socket}) {
    Lines log, errors;
    Host host(mode, log.logging(host_options(":memory:"), LogLevel::error));
    const auto client = host.client(noting(errors));
    JetStream js(*client, kHostPatience);
    KeyValue bucket = must(KeyValue::create_bucket(js, {.bucket = "B"}));
    const Subscription watch = must(bucket.watch({}, [](const KeyValueEntry&) {}));
    const Subscription misspelt = must(js.consume("KV_B", "none", [](const MessageView&) {}));
    CHECK(host.until([&] { return errors.count("consumer none of stream KV_B has ended") == 1; }));
    must(js.delete_stream("KV_B"));
    CHECK(host.until([&] { return errors.count("reader of stream KV_B has ended") == 1; }));
    CHECK(client->status().last_error.code == Errc::not_found);
    CHECK(log.count("has ended") == (mode == Mode::socket ? 0 : 2));
  }
}

TEST_CASE("on_error gets what a reload takes away, and a disconnect") {
  const auto options = [](const std::string& denied) {
    Options all =
        must(parse_options("listen: \"127.0.0.1:-1\"\nauthorization {users: [{user: u, password: "
                           "p, permissions: {subscribe: {deny: [" +
                           denied + "]}}}]}"));
    all.reactors = 1;
    return all;
  };
  Lines errors;
  Host host(Mode::one_reactor, options("other"));
  const auto client =
      must(host.server->connect({.user = "u", .password = "p", .on_error = noting(errors)}));
  SyncSubscription rows = must(client->subscribe_sync("rows"));
  const Service service = must(Service::create(*client, {.name = "mail", .version = "1.0.0"}));
  must(service.add_endpoint({.name = "check"}, [](ServiceRequest) {}));
  must(client->publish("rows", "before"));
  must(client->flush(kHostPatience));
  must(host.server->reload(options("rows, check")));
  CHECK(must(rows.next(kHostPatience))->payload == "before");
  CHECK(rows.next(kHostPatience).error_code() == Errc::denied);
  CHECK(host.until([&] {
    return errors.count("\"rows\"") == 1 && errors.count("service mail has stopped") == 1;
  }));
  host.server->disconnect(client->id());
  CHECK(host.until([&] { return errors.count("the server has closed this client") == 1; }));
}

}  // namespace slow_callbacks_test
