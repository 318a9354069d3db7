// Proves what pipit/await.h and pipit/feed.h promise, with a coroutine type that knows nothing of Pipit.
#include "pipit/await.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <coroutine>
#include <exception>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include "pipit/service.h"
#include "tests/server/streams_world.h"

namespace await_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

// Begins at once, and frees itself at its end.
struct Task {
  struct promise_type {  // NOLINT(readability-identifier-naming)
    Task get_return_object() { return {std::coroutine_handle<promise_type>::from_promise(*this)}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
  std::coroutine_handle<> handle;
};

// How awaits have ended.
struct Ends {
  std::atomic<size_t> ok{0}, closed{0}, other{0};
  size_t all() const { return ok + closed + other; }
};

template <class Call>
Task count_end(Call call, Ends& ends) {
  const auto result = co_await call;
  ++(result.ok() ? ends.ok : result.error().code == Errc::closed ? ends.closed : ends.other);
}

template <class Host, class Condition>
void run_until(Host& host, const Condition& holds) {
  const Deadline deadline(kPatience);
  while (!holds() && !deadline.passed()) {
    if constexpr (std::is_same_v<Host, UvHost>)
      uv_run(&host.loop,
             UV_RUN_NOWAIT);  // else it sleeps after the callback that the test waits for
    else
      host.run_a_little(deadline);
    std::this_thread::yield();
  }
  REQUIRE(holds());
}

template <class Call, class R>
Task keep_result(Call call, std::optional<R>& result, std::atomic<bool>& done) {
  result.emplace(co_await call);
  done = true;
}

// Awaits one call while the host runs.
template <class Host, class T, class Start>
Result<T> awaited(Host& host, Awaitable<T, Start> call) {
  std::optional<Result<T>> result;
  std::atomic<bool> done{false};
  keep_result(std::move(call), result, done);
  run_until(host, [&] { return done.load(); });
  return std::move(*result);
}

// Threads of its own, and one of the servers of any_server.h.
struct AnyHost : AnyServer {
  using AnyServer::AnyServer;
  void run_a_little(Deadline) {}
};
std::unique_ptr<Client> client_of(AnyHost& host) { return host.client(); }
std::unique_ptr<Client> client_of(PollHost& host) { return good(host.server->connect()); }

Options in_memory() {
  Options options = local_options();
  options.jetstream.enabled = true;
  options.jetstream.store_dir = ":memory:";
  return options;
}

Task ask_twice(Client& client, std::thread::id& home, std::atomic<int>& stayed) {
  for (int round = 0; round < 2; ++round) {
    const auto reply = co_await pipit::request(client, std::string("time"), "", kLong);
    if (reply.ok() && reply.value()->payload == "noon" && std::this_thread::get_id() == home)
      ++stayed;
  }
}

TEST_CASE_TEMPLATE("a coroutine gets its replies on the home thread", Host, ThreadsHost, UvHost,
                   PollHost) {
  Host host(local_options());
  const auto client = good(host.server->connect());
  std::thread::id home;
  // A lambda that owns messages claims to be copyable, and is not.
  const Subscription clock = good(
      client->subscribe("time", [&, kept = std::vector<Message>()](const MessageView& m) mutable {
        home = std::this_thread::get_id();
        kept.push_back(m.retain());
        (void)client->respond(m, "noon");
      }));
  std::atomic<int> stayed{0};
  for (int n = 0; n < 50; ++n) ask_twice(*client, home, stayed);
  run_until(host, [&] { return stayed == 100; });
  CHECK(awaited(host, request(*client, "nobody", "", kLong)).error().code == Errc::no_responders);
  CHECK(awaited(host, request(*client, "a b", "", kLong)).error().code == Errc::invalid_argument);
  good(awaited(host, request(*client, "time", Headers(), Payload::copy("?"), kLong)));
  CHECK(good(awaited(host, connections(*host.server))).size() == 1);
  CHECK(good(awaited(host, leafnodes(*host.server))).empty());
  CHECK_FALSE(good(awaited(host, pipit::connect(*host.server)))->closed());
  good(awaited(host, stop(*host.server)));
  CHECK(awaited(host, connections(*host.server)).error().code == Errc::closed);
  CHECK(awaited(host, flush(*client, kLong)).error().code == Errc::closed);
}

TEST_CASE_TEMPLATE("streams and buckets are used by awaits alone", Host, AnyHost, PollHost) {
  Host host(in_memory());
  const auto client = client_of(host);
  JetStream js(*client, kLong);
  const auto value = [&](auto call) { return good(awaited(host, std::move(call))); };
  value(create_stream(js, stream_of("S", {"s"})));
  ConsumerConfig worker = consumer_of("C");
  value(create_consumer(js, "S", worker));
  worker.description = "changed";
  value(update_consumer(js, "S", worker));
  CHECK(value(pipit::publish(js, "s", "one")).seq == 1);
  CHECK(value(pipit::publish(js, "s", Payload::copy("two"), PublishOptions())).seq == 2);
  CHECK(value(message(js, "S", 1u)).payload == "one");
  CHECK(value(last_message(js, "S", "s")).payload == "two");
  const Message first = value(next(js, "S", "C", kLong));
  value(ack_and_wait(js, *first));
  CHECK(value(consumer(js, "S", "C")).acked_seq == 1);
  CHECK(value(consumers(js, "S")).at(0).config.description == "changed");
  CHECK(value(fetch(js, "S", "C", 5u, kLong)).size() == 1);
  CHECK(awaited(host, next(js, "S", "C", 1ms)).error().code == Errc::timeout);
  CHECK(value(purge(js, "S")) == 2);
  value(delete_consumer(js, "S", "C"));
  CHECK(awaited(host, ack_and_wait(js, *first)).error().code == Errc::not_found);

  KeyValue lamps = value(create_bucket(js, BucketConfig{.bucket = "lamps", .history = 5}));
  CHECK(value(streams(js)).size() == 2);
  CHECK(value(buckets(js)) == std::vector<std::string>{"lamps"});
  const uint64_t revision = value(create(lamps, "hall", "on"));
  value(update(lamps, "hall", "off", revision));
  CHECK(value(get(lamps, "hall")).value == "off");
  CHECK(value(get(lamps, "hall", revision)).value == "on");
  CHECK(value(keys(lamps)) == std::vector<std::string>{"hall"});
  value(erase(lamps, "hall"));
  CHECK(value(history(lamps, "hall")).size() == 3);
  CHECK(value(info(lamps)).values == 3);
  value(delete_bucket(js, "lamps"));
  CHECK(awaited(host, open_bucket(js, "lamps")).error().code == Errc::not_found);
  CHECK(awaited(host, watch(lamps)).error().code == Errc::not_found);
}

// 10,000 awaits that get no answer.
template <class Host>
struct Pending {
  static constexpr size_t kCount = 10'000;

  Pending() {
    good(awaited(host, create_stream(js, stream_of("S", {"s"}))));
    good(awaited(host, create_consumer(js, "S", consumer_of("C"))));
    KeyValue bucket = good(awaited(host, create_bucket(js, BucketConfig{.bucket = "B"})));
    changes = good(awaited(host, watch(bucket)));
    for (size_t n = 0; n < kCount; ++n) {
      if (n == kCount / 2) good(awaited(host, flush(*client, kLong)));  // the others may be queued
      if (n % 100 == 0)
        count_end(next(js, "S", "C", 1h), ends);
      else if (n % 100 == 1)
        count_end(next(changes), ends);
      else if (n % 2 == 0)
        count_end(next(messages), ends);
      else
        count_end(request(*client, "silent", "", 1h), ends);
    }
    CHECK(ends.all() == 0);
  }
  void expect_all_closed() {
    run_until(host, [&] { return ends.all() >= kCount; });
    good(awaited(host, stop(*host.server)));
    CHECK(ends.closed == kCount);
    CHECK(ends.all() == kCount);
  }

  Ends ends;
  Host host{in_memory()};
  std::unique_ptr<Client> client = good(host.server->connect());
  JetStream js{*client, kLong};
  Subscription silent = subscribed(*client, "silent", [](const MessageView&) {});
  Feed<Message> messages = good(subscribe(*client, "quiet"));
  Feed<KeyValueEntry> changes;
};

TEST_CASE_TEMPLATE("10,000 pending awaits resume once, with closed, when the server stops", Host,
                   ThreadsHost, UvHost, PollHost) {
  Pending<Host> pending;
  pending.host.server->stop();
  pending.expect_all_closed();
}

TEST_CASE_TEMPLATE("pending awaits resume once, with closed, when the client is closed", Host,
                   ThreadsHost, PollHost) {
  Pending<Host> pending;
  pending.client.reset();
  pending.expect_all_closed();
}

TEST_CASE_TEMPLATE("awaits end with a server that never ran", Host, ThreadsHost, PollHost) {
  Options options = local_options();
  if (std::is_same_v<Host, PollHost>) options.reactors = 0;
  Ends ends;
  auto server = made(options);
  const auto client = good(server->connect());
  Feed<Message> quiet = good(subscribe(*client, "quiet"));
  const Subscription silent = subscribed(*client, "silent", [](const MessageView&) {});
  count_end(next(quiet), ends);
  count_end(request(*client, "silent", "", 1h), ends);
  server.reset();
  CHECK(ends.closed == 2);
}

TEST_CASE_TEMPLATE("a coroutine may be destroyed while it waits", Host, UvHost, PollHost) {
  Host host(local_options());
  const auto client = good(host.server->connect());
  Feed<Message> asked = good(subscribe(*client, "time"));
  Ends ends;
  count_end(next(asked), ends).handle.destroy();
  const Task asker = count_end(request(*client, "time", "first", kLong), ends);
  good(awaited(host, flush(*client, kLong)));
  asker.handle.destroy();
  // The destroyed reader has not taken the message, and its answer resumes nobody.
  const Message question = good(awaited(host, next(asked)));
  CHECK(question->payload == "first");
  good(client->respond(*question, "noon"));
  good(awaited(host, flush(*client, kLong)));
  count_end(request(*client, "time", "", 1h), ends).handle.destroy();
  good(awaited(host, stop(*host.server)));
  CHECK(ends.all() == 0);
}

TEST_CASE("destroying a coroutine stops its put, and returns its job") {
  PollHost host(in_memory());
  const auto client = good(host.server->connect());
  JetStream js(*client, kLong);
  const auto value = [&](auto call) { return good(awaited(host, std::move(call))); };
  ObjectStore files = value(create_store(js, ObjectStoreConfig{.store = "files"}));
  value(put(files, "a", "old"));
  Ends ends;
  for (int step = 0; step < 5; ++step) {
    int reads = 0;
    const auto endless = [&](std::span<char> room) { return ++reads, Result<size_t>(room.size()); };
    const Task putter = count_end(put_from(files, "a", endless, PutOptions{.chunk_size = 9}), ends);
    run_until(host, [&] { return reads >= step; });
    putter.handle.destroy();
    const int reads_before = reads;
    CHECK(value(get(files, "a")) == "old");
    const Deadline deadline(kPatience);
    while (value(stream(js, "OBJ_files")).messages != 2) REQUIRE_FALSE(deadline.passed());
    CHECK(reads == reads_before);
  }

  value(create_stream(js, stream_of("S", {"s"})));
  value(create_consumer(js, "S", ConsumerConfig{.name = "C", .ack_wait = 1h, .max_deliver = 1}));
  const Task worker = count_end(next(js, "S", "C", 1h), ends);
  value(flush(*client, kLong));
  worker.handle.destroy();
  value(pipit::publish(js, "s", "job"));
  CHECK(value(next(js, "S", "C", kLong))->payload == "job");
  CHECK(ends.all() == 0);
}

TEST_CASE("a cancellation by another thread stops a put, and returns a job") {
  AnyHost host(in_memory());
  Tally reads, ends;
  const auto client = host.client();
  JetStream js(*client, kLong);
  const auto start = [](const auto& call) {
    auto cancellation = std::make_shared<Cancellation>();
    const Cancellation::Scope scope(cancellation.get());
    good(call());
    return cancellation;
  };
  ObjectStore files = good(ObjectStore::create_store(js, {.store = "files"}));
  good(files.put("a", "old"));
  for (size_t step = 0; step < 5; ++step) {
    const auto endless = [&](std::span<char> room) { return reads.add(), room.size(); };
    const size_t goal = reads.count() + step * step;
    const auto putter = start([&] {
      return files.put_from("a", endless, {.chunk_size = 9}, [](const Result<ObjectInfo>&) {});
    });
    REQUIRE(reads.reaches(goal));
    putter->cancel();
    const size_t reads_before = reads.count();
    CHECK(good(files.get("a")) == "old");
    const Deadline deadline(kPatience);
    while (good(js.stream("OBJ_files")).messages != 2) REQUIRE_FALSE(deadline.passed());
    CHECK(reads.count() == reads_before);
  }

  good(js.create_stream(stream_of("S", {"s"})));
  good(js.create_consumer("S", {.name = "C", .ack_wait = 1h}));
  const auto worker =
      start([&] { return js.next("S", "C", 1h, [&](const Result<Message>&) { ends.add(); }); });
  good(client->flush(kLong));
  worker->cancel();
  REQUIRE(ends.reaches(1));
  good(js.publish("s", "job"));
  CHECK(good(js.next("S", "C", kLong))->payload == "job");
}

TEST_CASE("a cancelled erase whose description was refused leaves the object") {
  PollHost host(in_memory());
  const auto client = good(host.server->connect());
  JetStream js(*client, kLong);
  const auto value = [&](auto call) { return good(awaited(host, std::move(call))); };
  ObjectStore files = value(create_store(js, ObjectStoreConfig{.store = "files"}));
  value(put(files, "a", "old"));
  StreamInfo stream = value(pipit::stream(js, "OBJ_files"));
  stream.config.max_msg_size = 8;
  value(update_stream(js, stream.config));
  Ends ends;
  Task eraser;
  const Subscription descriptions = good(client->subscribe("$O.files.M.*", [&](const MessageView&) {
    if (eraser.handle) std::exchange(eraser.handle, nullptr).destroy();
  }));
  eraser = count_end(erase(files, "a"), ends);
  run_until(host, [&] { return !eraser.handle; });
  for (int round = 0; round < 3; ++round) CHECK(value(get(files, "a")) == "old");
}

TEST_CASE("a feed forgets readers that take turns to cancel") {
  PollHost host(local_options());
  const auto client = good(host.server->connect());
  const Feed<Message> quiet = good(subscribe(*client, "quiet"));
  std::vector<std::shared_ptr<std::atomic<bool>>> readers;
  for (size_t n = 0; n < 100; ++n) {
    if (n >= 2) *readers[n - 2] = true;
    readers.push_back(std::make_shared<std::atomic<bool>>(false));
    good(quiet.queue()->next(1h, {readers.back(), [](const Result<FeedQueue::Item>&) {}}));
    good(awaited(host, flush(*client, kLong)));
  }
  CHECK(std::ranges::count_if(readers, [](const auto& each) { return each.use_count() > 1; }) < 9);
}

TEST_CASE("a feed with a backlog slows publishers down, unless the options forbid it") {
  Options options = local_options();
  SUBCASE("by default") {}
  SUBCASE("no_fast_producer_stall") { options.no_fast_producer_stall = true; }
  PollHost host(options);
  const auto client = good(host.server->connect());
  Feed<Message> feed = good(subscribe(*client, "n"));
  const std::string payload(size_t{256} << 10, 'x');
  bool is_slowed = false;
  for (int round = 0; round < 100 && !is_slowed; ++round) {
    // A paused client queues its publishes, and flush() fails in its callbacks.
    good(client->flush(kLong, [&](const Result<void>&) {
      for (int n = 0; n < 2; ++n) CHECK(client->publish("n", payload).ok());
      is_slowed = client->flush(kLong).error_code() == Errc::slow_consumer;
    }));
    good(awaited(host, flush(*client, kLong)));
    good(awaited(host, next(feed)));
  }
  CHECK(is_slowed != options.no_fast_producer_stall);
}

TEST_CASE_TEMPLATE("the feed of consume() takes no more than it may, and returns what was not read",
                   Host, AnyHost, PollHost) {
  Host host(in_memory());
  const auto client = client_of(host);
  JetStream js(*client, kLong);
  const auto value = [&](auto call) { return good(awaited(host, std::move(call))); };
  value(create_stream(js, stream_of("S", {"s"})));
  // nats-server counts a job that is returned as delivered.
  value(create_consumer(
      js, "S", ConsumerConfig{.name = "C", .ack_wait = 1h, .max_deliver = is_genuine() ? 2 : 1}));
  constexpr uint64_t kJobs = 40;
  for (uint64_t n = 0; n < kJobs; ++n) value(pipit::publish(js, "s", std::to_string(n)));
  Feed<Message> jobs = value(consume(js, "S", "C", ConsumeOptions{.max_messages = 8}));
  for (int n = 0; n < 20; ++n) CHECK(value(next(jobs))->payload == std::to_string(n));
  CHECK(value(consumer(js, "S", "C")).delivered_seq <= 28);
  jobs = value(consume(js, "S", "C"));
  uint64_t sum = 0;
  for (int n = 0; n < 20; ++n) sum += JetStream::delivery(*value(next(jobs)))->stream_seq;
  CHECK(sum == (21 + kJobs) * 10);
  value(delete_consumer(js, "S", "C"));
  CHECK(awaited(host, next(jobs)).error().code == Errc::not_found);
}

TEST_CASE_TEMPLATE("a full feed says where it has dropped messages, and how many", Host, AnyHost,
                   PollHost) {
  Host host(local_options());
  const auto client = client_of(host);
  FeedLimits limits;
  SUBCASE("by messages") { limits.messages = 3; }
  SUBCASE("by bytes") { limits.bytes = 6; }
  Feed<Message> feed = good(subscribe(*client, "n", {}, limits));
  const auto send = [&](int from, int to) {
    for (int n = from; n < to; ++n) good(client->publish("n", std::to_string(n)));
    good(awaited(host, flush(*client, kLong)));
  };
  send(0, 8);
  for (const char* const number : {"0", "1"})
    CHECK(good(awaited(host, next(feed)))->payload == number);
  send(8, 9);
  CHECK(good(awaited(host, next(feed)))->payload == "2");
  const Error gap = awaited(host, next(feed)).error();
  CHECK(gap.code == Errc::slow_consumer);
  CHECK(gap.text.ends_with(": 5"));
  CHECK(good(awaited(host, next(feed)))->payload == "8");
  CHECK(awaited(host, next(feed, 1ms)).error().code == Errc::timeout);

  Ends ends;
  count_end(next(feed), ends);
  good(awaited(host, flush(*client, kLong)));
  feed = {};
  run_until(host, [&] { return ends.closed == 1; });
  CHECK(awaited(host, next(feed)).error().code == Errc::closed);
}

TEST_CASE_TEMPLATE("the feed of a watch stops asking while it is not read, and loses nothing" *
                       needs_right_to_pull(),
                   Host, AnyHost, PollHost) {
  Host host(in_memory());
  const auto client = client_of(host);
  JetStream js(*client, kLong);
  KeyValue bucket = good(awaited(host, create_bucket(js, BucketConfig{.bucket = "B"})));
  Feed<KeyValueEntry> changes = good(awaited(host, watch(bucket)));
  constexpr size_t kKeys = 1000;
  Ends stored;
  for (size_t n = 0; n < kKeys; ++n) count_end(put(bucket, std::to_string(n), "v"), stored);
  run_until(host, [&] { return stored.ok == kKeys; });
  good(awaited(host, flush(*client, kLong)));
  CHECK(good(awaited(host, consumers(js, "KV_B"))).at(0).pending > kKeys / 2);
  for (size_t n = 0; n < kKeys; ++n)
    REQUIRE(good(awaited(host, next(changes))).key == std::to_string(n));
  good(awaited(host, delete_bucket(js, "B")));
  CHECK(awaited(host, next(changes)).error().code == Errc::not_found);
}

TEST_CASE("a feed ends when a reload takes away the right to its subject") {
  Options options = local_options();
  options.reactors = 0;
  options.authorization.users.push_back({"joe", "secret", {}, {}});
  PollHost host(options);
  const auto joe = good(host.server->connect({.user = "joe", .password = "secret"}));
  Feed<Message> read = good(subscribe(*joe, "news")), unread = good(subscribe(*joe, "news"));
  Ends ends;
  count_end(next(read), ends);
  options.authorization.users[0].permissions.subscribe.deny = {"news"};
  good(awaited(host, pipit::reload(*host.server, options)));
  run_until(host, [&] { return ends.other == 1; });
  CHECK(awaited(host, next(read)).error().code == Errc::denied);
  CHECK(awaited(host, next(unread)).error().code == Errc::denied);
}

TEST_CASE_TEMPLATE("object stores and services are awaited like the rest", Host, AnyHost,
                   PollHost) {
  Host host(in_memory());
  const auto client = client_of(host);
  JetStream js(*client, kLong);
  const auto value = [&](auto call) { return good(awaited(host, std::move(call))); };
  value(create_store(js, ObjectStoreConfig{.store = "files"}));
  ObjectStore files = value(open_store(js, "files"));
  CHECK(value(stores(js)) == std::vector<std::string>{"files"});
  Feed<ObjectInfo> changes = value(watch(files));
  CHECK(value(put(files, "a", "text")).size == 4);
  CHECK(value(next(changes)).name == "a");
  const TempDir folder;
  const std::string path = std::string(folder.path()) + "/a";
  value(get_file(files, "a", path));
  value(put_file(files, "b", path));
  CHECK(value(get(files, "b")) == "text");
  value(put_from(files, "c", [](std::span<char>) { return Result<size_t>(0); }));
  CHECK(value(get_to(files, "a", [](std::string_view) { return Result<void>(); })).size == 4);
  value(erase(files, "a"));
  CHECK(value(info(files, "c")).size == 0);
  CHECK(value(list(files)).size() == 2);
  CHECK(value(status(files)).bytes > 0);
  value(delete_store(js, "files"));

  Service service = good(Service::create(*client, {.name = "clock", .version = "1.0.0"}));
  value(drain(service, kLong));
  CHECK(service.stopped());
}

TEST_CASE("an awaited drain ends after the last message, or says that it was closed") {
  PollHost host(local_options());
  const auto client = good(host.server->connect());
  size_t got = 0;
  Subscription counts = subscribed(*client, "n", [&](const MessageView&) { ++got; });
  Subscription closes = subscribed(*client, "n", [&](const MessageView&) { closes.close(); });
  for (int n = 0; n < 3; ++n) good(client->publish("n", ""));
  Ends ends;
  count_end(drain(closes, kLong), ends);
  good(awaited(host, drain(counts, kLong)));
  CHECK(got == 3);
  run_until(host, [&] { return ends.closed == 1; });
}

}  // namespace await_test
