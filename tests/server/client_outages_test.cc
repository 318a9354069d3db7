// Proves that the typed calls reach a distant JetStream, and that its readers go on where they were after an outage.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <future>
#include <memory>
#include <mutex>
#include <numeric>
#include <set>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "pipit/key_value.h"
#include "pipit/object_store.h"
#include "pipit/service.h"
#include "server/client/js_api/stream_records.h"
#include "tests/server/streams_world.h"
#include "tests/support/reserved_port.h"

namespace client_outages_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

// Elections take up to 9 s, and may be repeated.
constexpr std::chrono::seconds kElections{90};

// Repeats `call` until it succeeds.
template <class Call>
auto insist(const Call& call) {
  const Deadline deadline(kElections);
  auto result = call();
  for (; !result.ok() && !deadline.passed(); result = call()) std::this_thread::sleep_for(50ms);
  return good(std::move(result));
}

// What a watch or a consumer has passed to its callback: stream sequences, in their order.
class Reader {
 public:
  Subscription watch(KeyValue& bucket, WatchOptions options = {}) {
    options.on_end = on_end();
    return good(bucket.watch(options, [this](const KeyValueEntry& entry) { add(entry.revision); }));
  }
  Subscription consume(const JetStream& js, const std::string& stream,
                       const std::string& consumer) {
    const auto work = [this, js](const MessageView& message) mutable {
      add(JetStream::delivery(message).value().stream_seq);
      (void)js.ack(message);
    };
    return good(js.consume(stream, consumer, work, on_end()));
  }
  void expect_each_once(uint64_t last) {
    await([&] { return !seen_.empty() && seen_.back() >= last; });
    std::vector<uint64_t> all(last);
    std::iota(all.begin(), all.end(), 1);
    const std::lock_guard lock(mutex_);
    CHECK(seen_ == all);
  }
  void expect_each(uint64_t last) {
    await([&] { return std::set(seen_.begin(), seen_.end()).size() >= last; });
  }

 private:
  void add(uint64_t seq) {
    const std::lock_guard lock(mutex_);
    seen_.push_back(seq);
  }
  JetStream::OnEnd on_end() {
    return [this](const Error& error) {
      const std::lock_guard lock(mutex_);
      end_ = error.text;
    };
  }
  template <class Condition>
  void await(const Condition& holds) {
    insist([&]() -> Result<void> {
      const std::lock_guard lock(mutex_);
      REQUIRE(end_ == "");
      if (holds()) return {};
      return Error{Errc::timeout, 0, "Reader",
                   std::to_string(seen_.size()) + " messages have come"};
    });
  }

  std::mutex mutex_;
  std::vector<uint64_t> seen_;
  std::string end_;
};

TEST_CASE("consumers, watches, fetches and services go on after a restart of their server" *
          doctest::skip(!by_socket())) {
  const ReservedPort port;
  Options options = local_options();
  options.port = port.number();
  StreamsWorld world(1, options);
  Reader watcher, worker, news;
  std::promise<Result<Message>> fetched;
  const auto client = world.client();
  JetStream js(*client, kLong);
  KeyValue bucket = good(KeyValue::create_bucket(js, {.bucket = "B", .history = 64}));
  KeyValue empty = good(KeyValue::create_bucket(js, {.bucket = "E", .history = 64}));
  good(js.create_consumer("KV_B", {.name = "worker", .ack_wait = 1s}));
  good(js.create_consumer("KV_E", {.name = "waiter"}));
  const Subscription watch = watcher.watch(bucket), none_yet = news.watch(empty);
  const Subscription jobs = worker.consume(js, "KV_B", "worker");
  good(js.next("KV_E", "waiter", 1h,
               [&](Result<Message> got) { fetched.set_value(std::move(got)); }));
  const Service service = good(Service::create(*client, {.name = "shop", .version = "1.0.0"}));
  good(service.add_endpoint({.name = "echo"},
                            [](const ServiceRequest& request) { (void)request.respond("here"); }));
  for (uint64_t last = 3; last <= 6; last += 3) {
    world.world.stop();
    world.world.start();
    // It is there before the other one has come back.
    const auto writer = world.client();
    JetStream writes(*writer, kLong);
    for (int n = 0; n < 3; ++n)
      for (const char* subject : {"$KV.B.key", "$KV.E.key"})
        insist([&] { return writes.publish(subject, "x"); });
    watcher.expect_each_once(last);
    news.expect_each_once(last);
    worker.expect_each(last);
    CHECK(insist([&] { return writer->request("echo", "", kLong); })->payload == "here");
  }
  auto job = fetched.get_future();
  REQUIRE(job.wait_for(kLong) == std::future_status::ready);
  CHECK(good(job.get())->subject == "$KV.E.key");
}

TEST_CASE("a publish is repeated while no stream takes it" * doctest::skip(!by_socket())) {
  StreamsWorld world(1);
  std::promise<Result<PubAck>> acked;
  Subscription stream;
  const auto client = world.client();
  JetStream js(*client, kLong);
  PublishOptions options{.id = "id"};
  SUBCASE("by default") {}
  SUBCASE("unless the options forbid it") { options.retries = 0; }
  // At home, so that the subscription follows the first attempt and precedes the second.
  good(client->flush(kLong, [&](const Result<void>&) {
    (void)js.publish("late", Payload::copy("text"), options,
                     [&](Result<PubAck> ack) { acked.set_value(std::move(ack)); });
    stream = *client->subscribe("late", [&](const MessageView& message) {
      if (message.payload == "text" && message.header("Nats-Msg-Id") == "id")
        (void)client->respond(message, R"({"stream":"S","seq":1})");
    });
  }));
  CHECK(acked.get_future().get().ok() == (options.retries > 0));
  CHECK(js.publish("never", "").error().code == Errc::no_responders);
}

TEST_CASE("a user who may not read the settings of a bucket watches it") {
  User joe{"joe", "secret", {}, {}};
  joe.permissions.publish.deny = {"$JS.API.STREAM.INFO.>"};
  Options options = local_options();
  options.authorization.users = {joe};
  StreamsWorld world(1, options);
  Reader watcher;
  const auto client = world.world.client({.user = "joe", .password = "secret"});
  JetStream js(*client, kLong);
  KeyValue bucket = good(KeyValue::create_bucket(js, {.bucket = "B"}));
  good(bucket.put("a", ""));
  const Subscription watch = watcher.watch(bucket);
  watcher.expect_each_once(1);
}

TEST_CASE("the answer of a replica without a leader is recognised") {
  CHECK(is_leaderless(R"({"cluster":{"name":"c","replicas":[{"name":"b"}]}})"));
  CHECK_FALSE(is_leaderless(R"({"cluster":{"leader":"a","replicas":[{"name":"b"}]}})"));
  CHECK_FALSE(is_leaderless(R"({"config":{}})"));
}

// A pull request has room for 3 of them.
TEST_CASE("a watch has the last value of each key, however large they are") {
  Options options = local_options();
  options.max_pending = 1 << 20;
  options.max_payload = 50'000;
  StreamsWorld world(1, options);
  Tally current;
  std::vector<uint64_t> seen, expected;
  const auto client = world.client();
  JetStream js(*client, kLong);
  KeyValue bucket = good(KeyValue::create_bucket(js, {.bucket = "B", .history = 5}));
  for (int key = 0; key < 20; ++key) {
    good(bucket.put(std::to_string(key), "old"));
    expected.push_back(good(bucket.put(std::to_string(key), std::string(40'000, 'x'))));
  }
  const Subscription watch =
      good(bucket.watch({.on_current = [&] { current.add(); }},
                        [&](const KeyValueEntry& entry) { seen.push_back(entry.revision); }));
  REQUIRE(current.reaches(1));
  CHECK(seen == expected);
}

TEST_CASE("a watch of several keys reports no others") {
  StreamsWorld world(1);
  Tally current;
  std::string seen;
  const auto client = world.client();
  JetStream js(*client, kLong);
  KeyValue bucket = good(KeyValue::create_bucket(js, {.bucket = "B", .history = 2}));
  for (const char* key : {"a", "b", "c.1", "d"}) good(bucket.put(key, ""));
  const Subscription watch =
      good(bucket.watch({.keys = {"a", "c.*"}, .on_current = [&] { current.add(); }},
                        [&](const KeyValueEntry& entry) { seen += entry.key + ' '; }));
  REQUIRE(current.reaches(1));
  CHECK(seen == "a c.1 ");
}

TEST_CASE("a handle with a domain reaches the JetStream of the hub, also after its restart") {
  const ReservedPort port;
  Options far = local_options();
  far.jetstream.domain = "hub";
  far.leafnodes.host = "127.0.0.1";
  far.leafnodes.port = port.number();
  StreamsWorld hub(1, far);
  Tally linked;
  Options near = local_options();
  near.leafnodes.remotes = {{.urls = {"nats://127.0.0.1:" + std::to_string(port.number())}}};
  near.on_event = [&](const ConnectionEvent& event) {
    if (event.transport == "leafnode" && event.kind == ConnectionEvent::Kind::connected)
      linked.add();
  };
  near.jetstream.enabled = true;
  near.jetstream.domain = "edge";
  near.jetstream.store_dir = ":memory:";
  const auto edge = started(near);
  Reader watcher, worker;
  const auto client = good(edge->connect());
  JetStream own(*client, kLong), js = own.in_domain("hub");
  REQUIRE(linked.reaches(1));
  KeyValue bucket = good(KeyValue::create_bucket(js, {.bucket = "B", .history = 64}));
  KeyValue twin = good(KeyValue::create_bucket(own, {.bucket = "B"}));
  CHECK(insist([&] { return bucket.put("a", "far"); }) == 1);
  CHECK(good(bucket.get("a")).value == "far");
  CHECK(good(bucket.keys()).size() == 1);
  CHECK(good(twin.keys()).empty());
  ObjectStore store = good(ObjectStore::create_store(js, {.store = "O"}));
  good(store.put("a", "old"));
  good(store.put("a", "new"));
  CHECK(good(store.get("a")) == "new");
  CHECK(good(ObjectStore::stores(own)).empty());
  // On nats-server the purge may overtake the last chunks, so only the first one is sure to go.
  const uint64_t first_chunk = good(js.stream("OBJ_O")).last_seq + 1;
  const auto await_chunk = [&](bool is_there) {
    const Deadline deadline(kPatience);
    while (js.message("OBJ_O", first_chunk).ok() != is_there) REQUIRE_FALSE(deadline.passed());
  };
  const auto putter = good(edge->connect());
  JetStream puts = JetStream(*putter, kLong).in_domain("hub");
  good(good(ObjectStore::open(puts, "O"))
           .put_from(
               "b", [](std::span<char> room) { return room.size(); }, {.chunk_size = 9},
               [](const Result<ObjectInfo>&) {}));
  await_chunk(true);
  putter->close();  // purges the chunks in that domain
  await_chunk(false);
  good(js.create_consumer("KV_B", {.name = "once"}));
  good(js.ack_and_wait(*good(js.next("KV_B", "once", kLong))));
  CHECK(js.next("KV_B", "none", kLong).error().code == Errc::not_found);
  CHECK(own.in_domain("other").streams().error().code == Errc::no_responders);
  CHECK(own.in_domain("a.b").streams().error().code == Errc::invalid_argument);

  good(js.create_consumer("KV_B", {.name = "worker", .ack_wait = 1s}));
  const Subscription watch = watcher.watch(bucket), jobs = worker.consume(js, "KV_B", "worker");
  watcher.expect_each_once(1);
  worker.expect_each(1);
  if (!is_genuine()) return;  // one run is enough for the rest, which waits for heartbeats
  hub.world.stop();
  hub.world.start();
  REQUIRE(linked.reaches(2));
  const uint64_t last = insist([&] { return bucket.put("a", "later"); });
  watcher.expect_each_once(last);
  worker.expect_each(last);
}

// Three genuine servers, on ports that stay.
class Cluster {
 public:
  Cluster() {
    for (size_t index = 0; index < members_.size(); ++index) start(index);
  }
  void start(size_t index) {
    std::string routes;
    for (const Member& each : members_) routes += "\"nats://" + address(each.routes) + "\"\n";
    Member& member = members_[index];
    const std::string config =
        "server_name: s" + std::to_string(index) + ", listen: " + address(member.clients) +
        "\njetstream { store_dir: \"" + member.store.path().string() + "\" }\n" +
        "cluster { name: three, listen: " + address(member.routes) + ", routes: [" + routes +
        "] }\n";
    REQUIRE(member.process.start(genuine_server(), config, Deadline(kElections)) == "");
  }
  void kill(size_t index) { members_[index].process.kill(); }
  std::string url(size_t index) const { return "nats://" + address(members_[index].clients); }

 private:
  struct Member {
    ReservedPort clients, routes;
    TempDir store;
    ServerProcess process;
  };
  static std::string address(const ReservedPort& port) {
    return "127.0.0.1:" + std::to_string(port.number());
  }

  std::array<Member, 3> members_;
};

// Whether the stream has a leader, and two replicas that are up to date.
Result<void> check_replicas(Client& client, const std::string& stream) {
  auto info = client.request("$JS.API.STREAM.INFO." + stream, "", 1s);
  if (!info.ok()) return info.take_error();
  const std::string_view text = info.value()->payload, current = R"("current":true)";
  if (text.find(current) != text.rfind(current)) return {};
  return Error{Errc::timeout, 0, "check_replicas", std::string(text)};
}

TEST_CASE("the servers of a cluster are killed in turn, and nothing is lost" *
          doctest::test_suite("cluster") * doctest::skip(!is_genuine())) {
  Cluster cluster;
  // The clients know one server each, and learn of the others.
  std::array<Reader, 3> watchers, workers;
  std::vector<std::unique_ptr<Client>> clients;
  for (size_t index = 0; index < 3; ++index)
    clients.push_back(good(pipit::connect(cluster.url(index), {.timeout = kLong})));
  JetStream js(*clients[0], 1s);
  insist(
      [&] { return KeyValue::create_bucket(js, {.bucket = "B", .more = R"("num_replicas":3)"}); });
  insist([&] { return KeyValue::create_or_update_bucket(js, {.bucket = "B", .history = 5}); });
  insist([&] { return check_replicas(*clients[0], "KV_B"); });
  std::vector<Subscription> reading;
  for (size_t index = 0; index < clients.size(); ++index) {
    JetStream own(*clients[index], kLong);
    const std::string name = "worker" + std::to_string(index);
    insist([&] { return js.create_consumer("KV_B", {.name = name, .ack_wait = 1s}); });
    KeyValue bucket = insist([&] { return KeyValue::open(own, "B"); });
    reading.push_back(watchers[index].watch(bucket, {.history = true}));
    reading.push_back(workers[index].consume(own, "KV_B", name));
  }
  std::vector<uint64_t> acknowledged;
  const auto write = [&] {
    for (int n = 0; n < 50; ++n) {
      const std::string key = std::to_string(acknowledged.size());
      acknowledged.push_back(
          insist([&] { return js.publish("$KV.B." + key, key, {.id = key}); }).seq);
    }
  };
  for (size_t index = 0; index < 3; ++index) {
    write();  // the readers are still at work when the server dies
    cluster.kill(index);
    write();
    cluster.start(index);
    insist([&] { return check_replicas(*clients[0], "KV_B"); });
  }
  write();
  for (Reader& watcher : watchers) watcher.expect_each_once(acknowledged.back());
  for (Reader& worker : workers) worker.expect_each(acknowledged.back());
  for (size_t n = 0; n < acknowledged.size(); ++n)
    CHECK(insist([&] { return js.message("KV_B", acknowledged[n]); }).payload == std::to_string(n));
  for (const auto& client : clients) CHECK(client->status().reconnects > 0);
}

}  // namespace client_outages_test
