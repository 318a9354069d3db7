// Proves that one busy subscription does not harm the rest of its client, that a drain lets readers finish, and that the queues
// of a client bound their memory.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/feed.h"
#include "pipit/jetstream.h"
#include "pipit/key_value.h"
#include "pipit/object_store.h"
#include "pipit/service.h"
#include "tests/embed/host.h"
#include "tests/embed/traffic.h"

namespace client_queues_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

// A client whose queued callbacks would take longer than any call waits.
struct BusyClient {
  static constexpr size_t kRows = 5000;

  explicit BusyClient(Mode mode) : host(mode, host_options(":memory:")) {
    must(client->flush(kHostPatience));
    for (size_t n = 0; n < kRows; ++n) must(other->publish("rows", ""));
    must(other->flush(kHostPatience));
  }
  void catch_up() {
    CHECK(received < kRows);
    is_slow = false;
    must(client->flush(kHostPatience));
    CHECK(received == kRows);
  }

  std::atomic<bool> is_slow{true};
  std::atomic<size_t> received{0};
  Host host;
  const std::unique_ptr<Client> client = host.client(), other = host.client();
  JetStream js{*client, kHostPatience};
  const Subscription rows = must(client->subscribe("rows", [this](const MessageView&) {
    if (is_slow) std::this_thread::sleep_for(10ms);
    ++received;
  }));
};

TEST_CASE("blocking calls and synchronous subscriptions overtake queued callbacks") {
  for (const Mode mode : {Mode::two_reactors, Mode::socket}) {
    BusyClient busy(mode);
    SyncSubscription commands = must(busy.client->subscribe_sync("stop"));
    must(busy.client->publish("stop", "now"));
    CHECK(must(commands.next(kHostPatience))->payload == "now");
    must(busy.client->publish("nobody", "", "stop"));
    CHECK(must(commands.next(kHostPatience))->status() == "503");
    CHECK(busy.client->request("nobody", "", kHostPatience).error_code() == Errc::no_responders);

    must(busy.js.create_stream({.name = "S"}));
    must(busy.js.create_consumer("S", {.name = "C"}));
    must(busy.js.publish("S", "one"));
    must(busy.js.ack_and_wait(*must(busy.js.next("S", "C", kHostPatience))));
    KeyValue bucket = must(KeyValue::create_bucket(busy.js, {.bucket = "B"}));
    must(bucket.put("key", "value"));
    CHECK(must(bucket.keys()).size() == 1);
    ObjectStore store = must(ObjectStore::create_store(busy.js, {"O"}));
    const std::string content(300'000, 'x');
    must(store.put("file", content));
    CHECK(must(store.get("file")) == content);
    CHECK(busy.js.read_ordered("NONE", {}, [](const MessageView&) {}).error_code() ==
          Errc::not_found);
    busy.catch_up();
  }
}

TEST_CASE("completions and the callbacks of a new watch stay behind earlier callbacks") {
  constexpr size_t kRequests = 300;  // more than the client sends to JetStream at a time
  for (const Mode mode : {Mode::two_reactors, Mode::socket}) {
    std::atomic<size_t> calls{0};
    BusyClient busy(mode);
    const auto note = [&](const auto&...) {
      CHECK(busy.received == BusyClient::kRows);
      ++calls;
    };
    for (size_t n = 0; n < kRequests; ++n) must(busy.js.stream("NONE", note));
    KeyValue bucket = must(KeyValue::create_bucket(busy.js, {.bucket = "B"}));
    const Subscription watch = must(bucket.watch({.on_current = note}, note));
    must(bucket.put("key", "value"));
    busy.catch_up();
    CHECK(busy.host.until([&] { return calls == kRequests + 2; }));
  }
}

TEST_CASE("a worker takes its jobs and keeps them alive while callbacks are queued") {
  for (const Mode mode : {Mode::two_reactors, Mode::socket}) {
    BusyClient busy(mode);
    must(busy.js.create_stream({.name = "JOBS"}));
    must(busy.js.create_consumer("JOBS", {.name = "C", .ack_wait = 600ms, .max_deliver = 1}));
    SyncSubscription answers = must(busy.client->subscribe_sync("$JS.ACK.>"));
    std::atomic<size_t> done{0};
    const Subscription worker = must(busy.js.work("JOBS", "C", {}, [&](const MessageView& job) {
      for (int beat = 0; beat < 2 && done == 0; ++beat)
        CHECK(must(answers.next(kHostPatience))->payload == "+WPI");
      CHECK(busy.js.ack(job).ok());
      ++done;
    }));
    for (int n = 0; n < 3; ++n) must(busy.js.publish("JOBS", ""));
    CHECK(busy.host.until([&] { return done == 3; }));
    busy.catch_up();
  }
}

TEST_CASE("a synchronous subscription never waits for a later callback") {
  for (const Mode mode : {Mode::poll, Mode::socket}) {
    Host host(mode, host_options());
    const auto client = host.client();
    SyncSubscription first = must(client->subscribe_sync("first"));
    std::atomic<size_t> found{0};
    const Subscription second = must(client->subscribe("second", [&](const MessageView&) {
      if (first.try_next()) ++found;
    }));
    for (int n = 0; n < 200; ++n)
      for (const char* subject : {"first", "second"}) must(client->publish(subject, ""));
    host.call([&] { return client->flush(kHostPatience); });
    CHECK(found == 200);
  }
}

void check_drain_with_reader(Mode mode) {
  constexpr size_t kRequests = 50;
  Host host(mode, host_options());
  const Counter replies(host, "replies");
  const auto client = host.client();
  SyncSubscription requests = must(client->subscribe_sync("save"));
  for (size_t n = 0; n <= kRequests; ++n) must(client->publish("save", "", "replies"));
  std::thread([&] { must(requests.next(kHostPatience)); }).join();
  const auto answer_during_drain = [&] {
    std::thread reader([&] {
      while (const auto request = requests.next(kHostPatience)) {
        std::this_thread::sleep_for(2ms);
        (void)client->respond(**request, "");
      }
    });
    CHECK(client->drain(kHostPatience).ok());
    reader.join();
    CHECK(host.until([&] { return replies.count == kRequests; }));
  };
  SUBCASE("another thread reads") { answer_during_drain(); }
  SUBCASE("the subscription was drained before") {
    must(requests.drain());
    answer_during_drain();
  }
  SUBCASE("the reader has stopped") {
    must(client->drain(3s));
    for (size_t n = 0; n < kRequests; ++n) must(requests.try_next());
  }
  SUBCASE("the caller reads") {
    must(requests.next(kHostPatience));
    must(client->drain(24h));
    CHECK(requests.pending() == kRequests - 1);
  }
}
TEST_CASE("a drain waits for a synchronous reader, in-process") {
  check_drain_with_reader(Mode::one_reactor);
}
TEST_CASE("a drain waits for a synchronous reader, over a socket") {
  check_drain_with_reader(Mode::socket);
}

TEST_CASE("a drain waits for the last request that a reader holds") {
  for (const Mode mode : {Mode::one_reactor, Mode::socket})
    for (const size_t size : {1U, 200'000U}) {
      Host host(mode, host_options());
      const Counter replies(host, "replies");
      const auto client = host.client();
      SyncSubscription requests = must(client->subscribe_sync("save"));
      SyncSubscription closed = must(client->subscribe_sync("save"));
      must(client->publish("save", "no request"));
      must(client->publish("save", std::string(size, 'x'), "replies"));
      const Message plain = must(requests.next(kHostPatience));
      Message request = must(requests.next(kHostPatience));
      must(closed.next(kHostPatience));
      const Message abandoned = must(closed.next(kHostPatience));
      closed.close();
      std::thread drainer([&] { CHECK(client->drain(24h).ok()); });
      CHECK(requests.next(kHostPatience).error_code() == Errc::closed);
      for (int n = 0; n < 10; ++n) (void)client->flush(kHostPatience);
      const auto answered = client->respond(*request, request->payload);
      request = {};
      drainer.join();
      must(answered);
      CHECK(replies.gets(host, 1));
    }
}

// Starts a next() as a coroutine would.
void read_feed(const Feed<Message>& feed, std::function<void(Result<FeedQueue::Item>)> take) {
  must(feed.queue()->next(kHostPatience,
                          {std::make_shared<std::atomic<bool>>(false), std::move(take)}));
}

TEST_CASE("a drain lets a service answer, and no kind of subscription reports an error") {
  for (const Mode mode : {Mode::one_reactor, Mode::socket}) {
    Lines errors;
    const auto note = [&](const Error& error) { errors.add(error.text); };
    const auto ignore = [](const auto&) {};
    Host host(mode, host_options(":memory:"));
    const Counter replies(host, "replies");
    const auto client = host.client(note);
    JetStream js(*client, kHostPatience);
    KeyValue bucket = must(KeyValue::create_bucket(js, {.bucket = "B"}));
    must(js.create_consumer("KV_B", {.name = "C"}));
    const Subscription watch = must(bucket.watch({.on_end = note}, ignore)),
                       consumer = must(js.consume("KV_B", "C", ignore)),
                       worker = must(js.work("KV_B", "C", {}, ignore));
    const Feed<Message> feed = must(subscribe(*client, "feed"));
    std::atomic<Errc> feed_end{Errc::ok};
    read_feed(feed, [&](const Result<FeedQueue::Item>& item) { feed_end = item.error().code; });

    std::optional<ServiceRequest> held;
    const Service service = must(Service::create(*client, {.name = "mail", .version = "1.0.0"}));
    must(service.add_endpoint({.name = "later"},
                              [&](ServiceRequest request) { held.emplace(std::move(request)); }));
    must(client->publish("later", "", "replies"));
    std::thread drainer([&] { CHECK(client->drain(kHostPatience).ok()); });
    CHECK(host.until([&] { return feed_end != Errc::ok; }));
    CHECK(feed_end == Errc::closed);
    for (int n = 0; n < 10; ++n) CHECK(client->flush(kHostPatience).ok());
    CHECK((held && held->respond("done").ok()));
    drainer.join();
    CHECK(replies.gets(host, 1));
    CHECK(errors.count() == 0);
  }
}

TEST_CASE("queued messages do not pin a larger receive buffer") {
  Host host(Mode::poll, host_options());
  const auto client = host.client();
  Message in_buffer;
  const Subscription plain =
      must(client->subscribe("a", [&](const MessageView& each) { in_buffer = each.retain(); }));
  SyncSubscription queue = must(client->subscribe_sync("a"));
  const Feed<Message> feed = must(subscribe(*client, "a"));
  for (const size_t size : {3000U, 200'000U}) {
    must(client->publish("a", std::string(size, 'x')));
    host.call([&] { return client->flush(kHostPatience); });
    const auto check = [&](const Message& queued) {
      CHECK(queued->payload == in_buffer->payload);
      CHECK((queued->payload.data() == in_buffer->payload.data()) == (size > 3000));
    };
    check(must(queue.try_next()));
    check(*std::static_pointer_cast<Message>(
        must(feed.queue()->try_take().value_or(Error{Errc::timeout}))));
  }
}

TEST_CASE("under a memory_limit a full synchronous queue drops, and closes no client") {
  for (const size_t size : {3000U, 200'000U}) {
    Options options = host_options();
    options.memory_limit = 16 << 20;
    Host host(Mode::one_reactor, options);
    const Counter neighbour(host, "a");
    const auto client = host.client();
    const SyncSubscription rows = must(client->subscribe_sync("a", {}, {.bytes = 20U << 20U}));
    must(client->flush(kHostPatience));
    TcpClient socket = dialed(host.server->client_port());
    const std::string one =
        "PUB a " + std::to_string(size) + "\r\n" + std::string(size, 'x') + "\r\n";
    const size_t count = (24U << 20U) / size;
    for (size_t n = 0; n < count; ++n) socket.send(one);
    CHECK(neighbour.gets(host, count));
    must(client->flush(kHostPatience));
    CHECK(rows.pending() + rows.dropped() == count);
    CHECK(client->status().last_error.code == Errc::slow_consumer);
  }
}

TEST_CASE("the thread that runs the server queues its publishes while a subscriber is behind") {
  for (const Mode mode : {Mode::poll, Mode::libuv}) {
    Host host(mode, with_small_inboxes(host_options()));
    const auto robot = host.client();
    const Counter viewer(host, "camera");
    std::vector<size_t> poses;
    const Subscription log = must(robot->subscribe("pose", [&](const MessageView& pose) {
      poses.push_back(std::stoul(std::string(pose.payload)));
    }));
    // On this thread, flush() fails once the client has to wait.
    while (robot->flush(0ms)) must(robot->publish("camera", std::string(1000, 'x')));
    size_t sent = 0;
    while (sent < 10'000 && robot->publish("pose", std::to_string(sent))) ++sent;
    CHECK(sent > 100);
    CHECK(sent < 1000);
    CHECK(host.until([&] { return robot->publish("pose", std::to_string(sent)).ok(); }));
    CHECK(host.until([&] { return poses.size() == sent + 1; }));
    CHECK(std::ranges::is_sorted(poses));
  }
}

// A client on the thread that runs the server.
struct GameLoop {
  explicit GameLoop(Mode mode) : host(mode, with_small_inboxes(host_options(":memory:"))) {}
  // Makes the client queue its next publishes.
  void outrun_viewer() const {
    while (client->flush(0ms)) must(client->publish("camera", std::string(1000, 'x')));
  }
  Subscription record(const char* subject) {
    return must(
        client->subscribe(subject, [this](const MessageView& each) { seen += each.payload; }));
  }
  void flush() {
    host.call([&] { return client->flush(kHostPatience); });
  }

  std::string seen;
  Host host;
  const std::unique_ptr<Client> client = host.client();
  const Counter viewer{host, "camera"};
};

TEST_CASE("a new subscription begins at once, but gets no publish that was queued before it") {
  for (const Mode mode : {Mode::poll, Mode::libuv}) {
    GameLoop game(mode);
    game.outrun_viewer();
    must(game.client->publish("pose", "earlier "));
    std::error_code outcome;
    must(game.client->request("pose", "request ", kHostPatience,
                              [&](const Result<MessageView>& got) { outcome = got.error_code(); }));
    const Subscription poses = game.record("pose");
    const SyncSubscription queue = must(game.client->subscribe_sync("pose", "group"));
    must(game.viewer.client->publish("pose", "other "));
    must(game.client->publish("pose", "later"));
    game.flush();
    CHECK(game.seen == "other later");
    CHECK(queue.pending() == 2);
    CHECK(outcome == Errc::no_responders);
  }
}

TEST_CASE("a drain in a callback follows the queued publishes, even if the queue is full") {
  GameLoop game(Mode::poll);
  Subscription poses = game.record("pose");
  size_t sent = 0;
  bool is_drained = false;
  must(game.client->flush(kHostPatience, [&](const Result<void>&) {
    game.outrun_viewer();
    while (game.client->publish("pose", "x")) ++sent;
    CHECK(poses.drain([&] { is_drained = true; }).ok());
  }));
  CHECK(game.host.until([&] { return is_drained; }));
  CHECK(sent > 0);
  CHECK(game.seen.size() == sent);
}

TEST_CASE("the drain of a client follows the publishes with which a handler has filled the queue") {
  GameLoop game(Mode::poll);
  const Counter slow_viewer(game.host, "camera", 1ms), silent(game.host, "silent");
  const auto fill_queue = [&](const Result<MessageView>&) {
    while (game.client->publish("camera", std::string(1000, 'x'))) continue;
  };
  const Subscription handler = must(game.client->subscribe("go", [&](const MessageView&) {
    CHECK(game.client->request("silent", "", 200ms, fill_queue).ok());
  }));
  must(game.client->publish("go", ""));
  game.host.call([&] { return game.client->drain(kHostPatience); });
}

TEST_CASE("a JetStream request that waits for earlier ones follows the queued publishes") {
  GameLoop game(Mode::poll);
  const Subscription silent_api = game.record("api.>");
  const auto ignore = [](const auto&) {};
  const Counter slow_viewer(game.host, "camera", 3ms);
  JetStream hasty = JetStream(*game.client, 1ms).with_api_prefix("api");
  for (int n = 0; n < 256; ++n) must(hasty.request("INFO", "", ignore));
  game.outrun_viewer();
  for (int n = 0; n < 50; ++n) must(game.client->publish("camera", std::string(1000, 'x')));
  must(game.client->publish("api.note", "publish "));
  must(JetStream(*game.client, kHostPatience).with_api_prefix("api").request("INFO", "{}", ignore));
  CHECK(game.host.until([&] { return game.seen.size() == 10; }));
  CHECK(game.seen == "publish {}");
}

TEST_CASE("under a memory_limit a slow consumer does not pause jobs and blocking reads") {
  for (const Mode mode : {Mode::one_reactor, Mode::two_reactors, Mode::socket}) {
    Options options = host_options(":memory:");
    options.memory_limit = 32 << 20;
    std::atomic<bool> is_slow{true};
    std::atomic<size_t> rows{0}, jobs{0}, others{0};
    Host host(mode, options);
    const auto client = host.client();
    JetStream js(*client, kHostPatience);
    for (const char* name : {"ROWS", "JOBS", "OTHER"}) {
      must(js.create_stream({.name = name}));
      must(js.create_consumer(name, {.name = "C"}));
    }
    // The large message keeps the client above its limit until all rows have run.
    constexpr size_t kRows = 200;
    for (size_t n = 0; n < kRows; ++n) must(js.publish("ROWS", ""));
    must(js.publish("ROWS", std::string(600'000, 'x')));
    const Subscription slow = must(js.read_ordered("ROWS", {}, [&](const MessageView&) {
      if (is_slow) std::this_thread::sleep_for(20ms);
      ++rows;
    }));
    CHECK(host.until([&] { return rows > 5; }));
    const Subscription other =
        must(js.consume("OTHER", "C", [&](const MessageView&) { ++others; }));
    must(js.publish("OTHER", ""));
    for (int n = 0; n < 3; ++n) must(js.publish("JOBS", std::string(300'000, 'x')));
    must(js.next("JOBS", "C", kHostPatience));
    const Subscription worker = must(js.work("JOBS", "C", {}, [&](const MessageView&) { ++jobs; }));
    CHECK(host.until([&] { return jobs >= 2; }));
    CHECK(rows < kRows);
    is_slow = false;
    CHECK(host.until([&] { return rows == kRows + 1 && others > 0; }));
  }
}

TEST_CASE("history subscriptions continue while callbacks are always queued") {
  constexpr size_t kStored = 40;
  Options options = host_options(":memory:");
  options.account_options = {{.name = "$G", .rooms = {.history = {"CHAT"}}}};
  Host host(Mode::poll, options);
  const auto client = host.client();
  JetStream js(*client, kHostPatience);
  const auto store = [&] { host.call([&] { return js.publish("CHAT", std::string(5000, 'x')); }); };
  host.call([&] { return js.create_stream({.name = "CHAT"}); });
  for (size_t n = 0; n < kStored; ++n) store();
  const auto refill = [&] { CHECK(client->publish("rows", std::string(1000, 'x')).ok()); };
  const Subscription rows = must(client->subscribe("rows", [&](const MessageView&) {
    std::this_thread::sleep_for(1ms);
    refill();
  }));
  for (int n = 0; n < 200; ++n) refill();
  size_t called = 0;
  const Subscription callback =
      must(client->subscribe("$PIPIT.LAST.100.CHAT", [&](const MessageView&) { ++called; }));
  const SyncSubscription queue = must(client->subscribe_sync("$PIPIT.LAST.100.CHAT"));
  REQUIRE(host.until([&] { return queue.pending() == kStored; }));
  store();
  CHECK(host.until([&] { return called == kStored + 1 && queue.pending() == called; }));
}

}  // namespace client_queues_test
