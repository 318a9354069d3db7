// Proves what a client needs in production: long jobs, an end that loses nothing, few rights, outages, and distance.
#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/await.h"
#include "pipit_config.h"
#include "server/client/js_api/stream_records.h"
#include "server/client/object_store/store_format.h"
#include "server/client/remote/server_pool.h"
#include "tests/server/connect_world.h"
#include "tests/server/streams_world.h"
#include "tests/support/delay_line.h"
#include "tests/support/reserved_port.h"

namespace client_production_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;
using Texts = std::vector<std::string>;

template <class Condition>
void await_state(const Condition& holds) {
  for (const Deadline deadline(kPatience); !holds(); std::this_thread::sleep_for(2ms))
    REQUIRE_FALSE(deadline.passed());
}

doctest::skip needs_socket() { return {!by_socket()}; }
// For a case that chooses its rights or its line itself.
doctest::skip needs_plain_socket() { return {!by_socket() || !chosen_way().empty()}; }

struct Queue {
  void fill(size_t jobs, ConsumerConfig worker = {}) {
    worker.name = "worker";
    good(js.create_stream({.name = "JOBS", .retention = Retention::workqueue}));
    good(js.create_consumer("JOBS", worker));
    publish_numbers(*owner, "JOBS", jobs);
  }
  ConsumerInfo state() { return good(js.consumer("JOBS", "worker")); }
  uint64_t left() { return good(js.stream("JOBS")).messages; }

  StreamsWorld world{1};
  const std::unique_ptr<Client> owner = world.client(), client = world.client();
  JetStream js{*owner, kLong}, works{*client, kLong};
};

// -- Long jobs

TEST_CASE_FIXTURE(Queue, "a worker takes no more jobs than it can run, and its jobs may wait") {
  fill(20);
  Tally begun, released, done;
  Record<std::shared_future<void>> tasks;
  WorkOptions options{.concurrency = 3};
  SUBCASE("on its own threads") {}
  SUBCASE("on an executor") {
    options.executor = [&](std::function<void()> task) {
      tasks.add(std::async(std::launch::async, std::move(task)).share());
    };
  }
  Subscription worker = good(works.work("JOBS", "worker", options, [&](const MessageView& job) {
    begun.add();
    if (released.reaches(1) && works.ack_and_wait(job).ok()) done.add();
  }));
  REQUIRE(begun.reaches(3));
  good(client->flush(kLong));
  CHECK(state().delivered_seq == 3);
  CHECK(state().waiting_for_more == 0);
  released.add();
  CHECK(done.reaches(20));
  good(worker.drain(kLong));
  CHECK(begun.count() == 20);
  CHECK(code_in(works.work("JOBS", "worker", {.concurrency = 0}, [](const MessageView&) {})) ==
        Errc::invalid_argument);
}

TEST_CASE_FIXTURE(Queue, "a worker keeps its job alive, also while close() waits for it") {
  fill(1, {.ack_wait = 600ms});
  Tally begun, beats;
  std::atomic<bool> finished{false};
  const Subscription spy = subscribed(*owner, "$JS.ACK.>", [&](const MessageView& answer) {
    if (answer.payload == "+WPI") beats.add();
  });
  good(owner->flush(kLong));
  Subscription worker = good(works.work("JOBS", "worker", {}, [&](const MessageView& job) {
    begun.add();
    finished = beats.reaches(4) && works.ack_and_wait(job).ok();
  }));
  REQUIRE(begun.reaches(1));
  worker.close();
  CHECK(finished);
}

TEST_CASE_FIXTURE(Queue, "a job may close its own worker") {
  fill(1);
  Tally assigned, closed;
  Subscription worker;
  Record<std::shared_future<void>> tasks;
  WorkOptions options;
  options.executor = [&](std::function<void()> task) {
    tasks.add(std::async(std::launch::async, std::move(task)).share());
  };
  worker = good(works.work("JOBS", "worker", options, [&](const MessageView&) {
    if (!assigned.reaches(1)) return;
    worker.close();
    closed.add();
  }));
  assigned.add();
  CHECK(closed.reaches(1));
}

TEST_CASE_FIXTURE(Queue, "a worker ends with its consumer, or when its executor drops a task") {
  fill(1);
  Record<Errc> ends;
  WorkOptions options{.on_end = [&](const Error& why) { ends.add(why.code); }};
  const Subscription lost = good(works.work("JOBS", "none", options, [](const MessageView&) {}));
  CHECK(ends.next() == Errc::not_found);
  options.executor = [](const std::function<void()>&) {};
  const Subscription idle = good(works.work("JOBS", "worker", options, [](const MessageView&) {}));
  CHECK(ends.next() == Errc::closed);
  CHECK(good(js.next("JOBS", "worker", kLong))->payload == "0");
}

TEST_CASE_FIXTURE(Queue,
                  "acknowledgements leave while their callback still runs" * needs_socket()) {
  fill(1);
  Tally answers, done;
  const Subscription spy =
      subscribed(*owner, "$JS.ACK.>", [&](const MessageView&) { answers.add(); });
  good(owner->flush(kLong));
  const Subscription jobs = good(works.consume("JOBS", "worker", [&](const MessageView& job) {
    if (works.in_progress(job).ok() && answers.reaches(1) && works.ack(job).ok() &&
        answers.reaches(2))
      done.add();
  }));
  CHECK(done.reaches(1));
}

// -- Ending

TEST_CASE_FIXTURE(Queue, "Client::drain() lets a worker finish, although a job has one delivery") {
  fill(30, {.max_deliver = 1});
  Tally begun, released;
  Subscription worker =
      good(works.work("JOBS", "worker", {.concurrency = 2}, [&](const MessageView& job) {
        begun.add();
        if (released.reaches(1)) (void)works.ack_and_wait(job);
      }));
  REQUIRE(begun.reaches(2));
  SUBCASE("alone") {}
  SUBCASE("after the worker's own drain has begun") {
    good(worker.drain(kLong, [](const Result<void>&) {}));
  }
  std::promise<Result<void>> drained;
  good(client->drain(kLong, [&](Result<void> result) { drained.set_value(std::move(result)); }));
  good(client->flush(kLong));
  good(client->flush(kLong));
  released.add();
  good(drained.get_future().get());
  CHECK(state().delivered_seq == begun.count());
  await_state([&] { return left() == 30 - begun.count(); });
}

TEST_CASE_FIXTURE(Queue, "Client::drain() waits for the calls of handlers, and for no others") {
  KeyValue bucket = good(KeyValue::create_bucket(works, {.bucket = "B"}));
  good(bucket.put("a", "1"));
  Record<std::string> questions, answers;
  const Subscription stock = subscribed(
      *owner, "stock", [&](const MessageView& asked) { questions.add(std::string(asked.reply)); });
  const Subscription silent = subscribed(*owner, "silent", [](const MessageView&) {});
  const Subscription prices = subscribed(
      *owner, "price", [&](const MessageView& price) { answers.add(std::string(price.payload)); });
  good(owner->flush(kLong));
  const Subscription shop = subscribed(*client, "ask", [&](const MessageView&) {
    (void)client->request("stock", "", kLong, [&](const Result<MessageView>&) {
      (void)bucket.keys([&](const Result<Texts>& keys) {
        (void)client->publish("price", keys.ok() ? keys->at(0) : keys.error().text);
      });
    });
  });
  good(client->request("silent", "", 1h, [](const Result<MessageView>&) {}));
  good(client->publish("ask", ""));
  const std::string reply = questions.next();
  SUBCASE("they end") {
    std::promise<Result<void>> drained;
    good(client->drain(kLong, [&](Result<void> result) { drained.set_value(std::move(result)); }));
    for (int step = 0; step < 4; ++step) good(client->flush(kLong));
    good(owner->publish(reply, ""));
    good(drained.get_future().get());
    CHECK(answers.next() == "a");
  }
  SUBCASE("they do not end") { CHECK(code_in(client->drain(100ms)) == Errc::timeout); }
  client->close();
}

// -- Rights

TEST_CASE("the rights of the official clients suffice, and so do those of the other forms") {
  Texts rights{"$JS.API.STREAM.INFO.*", "$KV.B.own.>", "$O.O.>"};
  SUBCASE("official") {
    rights.insert(rights.end(),
                  {"$JS.API.DIRECT.GET.KV_B.$KV.B.own.>", "$JS.API.DIRECT.GET.OBJ_O.$O.O.M.>",
                   "$JS.API.CONSUMER.CREATE.KV_B.*.$KV.B.own.>", "$JS.API.STREAM.NAMES",
                   "$JS.API.CONSUMER.CREATE.OBJ_O.*.$O.O.>", "$JS.FC.>"});
  }
  SUBCASE("without keys and filters in subjects") {
    rights.insert(rights.end(), {"$JS.API.DIRECT.GET.*", "$JS.API.CONSUMER.CREATE.KV_B",
                                 "$JS.API.CONSUMER.MSG.NEXT.KV_B.*", "$JS.API.STREAM.LIST"});
  }
  User device{"device", "secret", {}, {}};
  device.permissions.publish.allow = rights;
  Options options = local_options();
  options.authorization.users = {device};
  StreamsWorld world(1, options);
  const auto owner = world.client(),
             client = world.world.client({.user = "device", .password = "secret"});
  JetStream makes(*owner, kLong), js(*client, kLong);
  good(KeyValue::create_bucket(makes, {.bucket = "B", .history = 5}));
  good(ObjectStore::create_store(makes, {.store = "O"}));
  KeyValue bucket = good(KeyValue::open(js, "B"));
  good(bucket.put("own.a", "1"));
  Record<std::string> seen;
  Subscription watch = good(bucket.watch(
      {.keys = {"own.>"}}, [&](const KeyValueEntry& entry) { seen.add(entry.value); }));
  for (const char* value : {"2", "3"}) good(bucket.put("own.a", value));
  for (const char* value : {"1", "2", "3"}) CHECK(seen.next() == value);
  good(watch.drain(kLong));
  CHECK(good(bucket.get("own.a")).value == "3");
  CHECK(code_in(bucket.get("own.none")) == Errc::not_found);
  good(bucket.erase("own.b"));
  good(bucket.create("own.b", ""));
  CHECK(good(bucket.keys("own.>")).size() == 2);
  CHECK(good(bucket.history("own.a")).size() == 3);
  CHECK(good(KeyValue::buckets(js)) == Texts{"B"});
  good(js.create_consumer("KV_B", {.filter_subjects = {"$KV.B.own.*"}}));
  // More than a push consumer sends before it waits for flow control.
  const std::string data(size_t{3} << 20, 'x');
  ObjectStore store = good(ObjectStore::open(js, "O"));
  good(store.put("a", data));
  CHECK((good(store.get("a")) == data));
}

TEST_CASE("a prefix leads to another API, and a list goes on after records that are missing") {
  StreamsWorld world(1);
  const auto client = world.client();
  Record<std::string> written;
  const Subscription api = subscribed(*client, "far.>", [&](const MessageView& asked) {
    const char* answer = R"({"stream":"KV_M","seq":1})";
    if (asked.subject == "far.STREAM.LIST")
      answer = asked.payload == "{}" ? R"({"total":3,"streams":[{}],"missing":["B"]})"
               : asked.payload == R"({"offset":2})" ? R"({"total":3,"streams":[{}]})"
                                                    : "wrong offset";
    else if (asked.subject == "far.STREAM.INFO.KV_M")
      answer = R"({"config":{"name":"KV_M","max_msgs_per_subject":1,)"
               R"("mirror":{"name":"KV_B","external":{"api":"far.origin"}}}})";
    else
      written.add(std::string(asked.subject));
    (void)client->respond(asked, answer);
  });
  JetStream js = JetStream(*client, kLong).with_api_prefix("far.");
  CHECK(good(js.streams()).size() == 2);
  good(good(KeyValue::open(js, "M")).put("a", ""));
  CHECK(written.next() == "far.origin.$KV.B.a");
  CHECK(code_in(js.with_api_prefix("a.*").streams()) == Errc::invalid_argument);
}

TEST_CASE("a mirror is written without the prefix of its origin if that is denied") {
  User device{"device", "secret", {}, {}};
  device.permissions.publish.deny = {"origin.>"};
  Options options = local_options();
  options.authorization.users = {device};
  StreamsWorld world(1, options);
  const auto client = world.world.client({.user = "device", .password = "secret"});
  const Subscription api = subscribed(*client, "far.>", [&](const MessageView& asked) {
    (void)client->respond(asked, asked.subject == "far.$KV.B.a"
                                     ? R"({"stream":"KV_B","seq":7})"
                                     : R"({"config":{"name":"KV_M","max_msgs_per_subject":1,)"
                                       R"("mirror":{"name":"KV_B","external":{"api":"origin"}}}})");
  });
  JetStream js = JetStream(*client, kLong).with_api_prefix("far");
  CHECK(good(good(KeyValue::open(js, "M")).put("a", "")) == 7);
}

TEST_CASE("the timeout of a call that waits names its stream") {
  StreamsWorld world(1);
  const auto client = world.client();
  const Subscription silent = subscribed(*client, "far.>", [](const MessageView&) {});
  const auto late = JetStream(*client, 20ms).with_api_prefix("far").stream("ORDERS");
  REQUIRE(code_in(late) == Errc::timeout);
  CHECK(contains(late.error().text, "ORDERS"));
}

// -- Logins

TEST_CASE("after a refused login the client pauses for all of reconnect_wait") {
  ConnectOptions options;
  SUBCASE("and gives up after the second") {}
  SUBCASE("or never") { options.max_refused_logins = -1; }
  ServerPool pool({*parse_leaf_url("a:1")}, options);
  pool.on_connected(false);
  CHECK(pool.on_lost(0) == 0);
  CHECK(pool.on_failed(true) >= 2'000'000'000);
  CHECK(pool.on_failed(true).has_value() == (options.max_refused_logins < 0));
}

TEST_CASE("each connection gets a fresh login, and a URL may have an empty password") {
  Observed client;
  ScriptedServer server;
  int logins = 0;
  client.options.get_login = [&]() -> Result<ClientLogin> {
    if (++logins == 2) return Error{Errc::io, 0, "vault", "the vault is closed"};
    return ClientLogin{.token = "token" + std::to_string(logins)};
  };
  client.take(client.attempt(server.url(), [&] { CHECK(contains(server.greet(), "token1")); }));
  server.accept();
  server.say("INFO {}\r\n");
  CHECK(contains(client.errors.next().text, "the vault is closed"));
  CHECK(contains(server.greet(), "token3"));
  server.hang_up();
  client.client.reset();

  ScriptedServer other;
  client.options.get_login = nullptr;
  client.take(client.attempt(loopback_url(other.port(), "tcp://ann:@"),
                             [&] { CHECK(contains(other.greet(), R"("user":"ann","pass":"")")); }));
}

// -- Outages and distance

// A client beyond a line, and an owner beside the server.
struct Distant {
  static Options on_port(int number) {
    Options options = local_options();
    options.port = number;
    return options;
  }
  void put_keys(const KeyValue& bucket, size_t count, const std::string& value) {
    Tally stored;
    for (size_t key = 0; key < count; ++key)
      good(bucket.put(std::to_string(key), value, [&](const Result<uint64_t>&) { stored.add(); }));
    REQUIRE(stored.reaches(count));
  }
  // The pull requests that `call` sends, without the probe of the right to them.
  size_t pulls_of(const std::function<void()>& call) {
    good(client->flush(kLong));  // the last request of an earlier call may not have left yet
    line.record();
    call();
    return line.count("\"batch\"");
  }

  const ReservedPort port;
  StreamsWorld world{1, on_port(port.number())};
  DelayLine line{port.number(), 1ms};
  const std::unique_ptr<Client> owner = world.client();
  const std::unique_ptr<Client> client = good(pipit::connect(
      line.url(), {.timeout = kLong, .max_reconnects = -1, .reconnect_wait = 100ms}));
  JetStream near{*owner, kLong}, js{*client, kLong};
};

TEST_CASE_FIXTURE(Distant, "many small messages take few requests" * needs_plain_socket()) {
  constexpr size_t kKeys = 2000;
  put_keys(good(KeyValue::create_bucket(near, {.bucket = "B", .history = 5})), kKeys, "on");
  KeyValue bucket = good(KeyValue::open(js, "B"));
  CHECK(pulls_of([&] { CHECK(good(bucket.keys()).size() == kKeys); }) <= 2);
  Tally current, got;
  Subscription watch;
  CHECK(pulls_of([&] {
          watch = good(bucket.watch({.on_current = [&] { current.add(); }},
                                    [&](const KeyValueEntry&) { got.add(); }));
          CHECK(current.reaches(1));
        }) <= 4);
  CHECK(got.count() == kKeys);
  watch.close();  // its requests would count below
  good(js.create_consumer("KV_B", {.name = "c", .ack = AckPolicy::none}));
  // The first fetch learns that the consumer takes a limit of bytes. Each round waits for the API, or a slow answer would
  // let the fetches use up the messages.
  await_state([&] {
    good(js.consumer("KV_B", "c"));
    return pulls_of([&] { good(js.fetch("KV_B", "c", 100, kLong)); }) == 1;
  });
  CHECK(pulls_of([&] { CHECK(good(js.fetch("KV_B", "c", 500, kLong)).size() == 500); }) == 1);
}

TEST_CASE_FIXTURE(Distant, "a watch of a large bucket with history takes few requests" *
                               needs_plain_socket()) {
  constexpr size_t kKeys = 180;
  KeyValue writes = good(KeyValue::create_bucket(near, {.bucket = "B", .history = 5}));
  put_keys(writes, kKeys, "old");
  put_keys(writes, kKeys, std::string(100'000, 'x'));
  KeyValue bucket = good(KeyValue::open(js, "B"));
  Tally large;
  Subscription watch;
  CHECK(pulls_of([&] {
          watch = good(bucket.watch({}, [&](const KeyValueEntry& entry) {
            if (entry.revision == kKeys + 1 + large.count()) large.add();
          }));
          CHECK(large.reaches(kKeys));
        }) <= 6);
  good(writes.put("later", ""));
  CHECK(large.reaches(kKeys + 1));
}

TEST_CASE_FIXTURE(Distant, "an object has many chunks under way" * needs_plain_socket()) {
  constexpr size_t kChunks = 300, kChunk = 8000;
  const std::string data(kChunks * kChunk, 'x');
  ObjectStore store = good(ObjectStore::create_store(js, {.store = "O"}));
  line.record();
  line.hold_from("PUB $O.O.C.", 2);
  auto put =
      std::async(std::launch::async, [&] { return store.put("a", data, {.chunk_size = kChunk}); });
  await_state([&] { return line.count("PUB $O.O.C.") == kChunks; });
  line.release();
  good(put.get());
  CHECK(pulls_of([&] { CHECK((good(store.get("a")) == data)); }) <= 2);
  CHECK(line.count("DIRECT.GET") == 0);
}

TEST_CASE_FIXTURE(Distant,
                  "a get goes on after a cut, and after a restart" * needs_plain_socket()) {
  std::string data(size_t{2} << 20, 0);
  for (size_t at = 0; at < data.size(); at += 1000) data[at] = static_cast<char>(at / 1000);
  good(
      good(ObjectStore::create_store(near, {.store = "O"})).put("a", data, {.chunk_size = 20'000}));
  // A small max_pending keeps most of the object at the server.
  const auto frugal = good(pipit::connect(
      line.url(),
      {.timeout = kLong, .max_reconnects = -1, .reconnect_wait = 100ms, .max_pending = 1 << 20}));
  JetStream reads(*frugal, kLong);
  ObjectStore store = good(ObjectStore::open(reads, "O"));
  std::function<void()> meanwhile;
  Errc expected = Errc::ok;
  SUBCASE("a cut") { line.cut_after(500'000); }
  SUBCASE("a restart") {
    meanwhile = [&] {
      world.world.stop();
      world.world.start();
    };
  }
  SUBCASE("but not if the object is replaced") {
    meanwhile = [&] { good(good(ObjectStore::open(near, "O")).put("a", "new")); };
    expected = Errc::conflict;
  }
  std::string got;
  const auto result = store.get_to("a", [&](std::string_view piece) {
    if (got.empty() && meanwhile) meanwhile();
    got += piece;
    return Result<void>();
  });
  REQUIRE(code_in(result) == expected);
  if (expected == Errc::ok) CHECK((got == data && frugal->status().reconnects > 0));
}

TEST_CASE_FIXTURE(Distant,
                  "a watch goes on if only the time of creation is new" * needs_plain_socket()) {
  KeyValue bucket = good(KeyValue::create_bucket(js, {.bucket = "B", .history = 5}));
  Record<std::string> seen;
  good(bucket.put("a", "1"));
  const Subscription watch =
      good(bucket.watch({.on_end = [&](const Error& why) { seen.add(why.text); }},
                        [&](const KeyValueEntry& entry) { seen.add(entry.value); }));
  CHECK(seen.next() == "1");
  line.edit([](std::string& piece) {
    constexpr std::string_view kCreated = R"("created":"2)";
    for (size_t at = piece.find(kCreated); at != piece.npos; at = piece.find(kCreated, at + 1))
      piece[at + kCreated.size()] = '1';  // a century later
  });
  line.cut_after(0);
  await_state([&] { return client->status().reconnects == 1; });
  good(near.publish("$KV.B.a", "2"));
  CHECK(seen.next() == "2");
}

TEST_CASE_FIXTURE(Distant, "a reader gets each message once across cuts" * needs_plain_socket()) {
  constexpr size_t kMessages = 400;
  good(near.create_stream({.name = "S"}));
  for (size_t n = 0; n < kMessages; ++n) good(owner->publish("S", std::string(2000, 'x')));
  good(near.publish("S", ""));
  Tally in_order;
  std::atomic<size_t> all{0};
  line.cut_after(100'000);
  const Subscription reader = good(js.read_ordered("S", {}, [&](const MessageView& message) {
    if (JetStream::delivery(message)->stream_seq == ++all) in_order.add();
    if (all == kMessages) line.cut_after(0);
  }));
  CHECK(in_order.reaches(kMessages + 1));
  good(near.publish("S", ""));
  CHECK(in_order.reaches(kMessages + 2));
  CHECK(client->status().reconnects > 0);
}

// -- Smaller things

static_assert(requires(JetStream js) { read_ordered(js, "S").await_resume().value().close(); });

TEST_CASE_FIXTURE(Queue, "a reader begins where it is told to, and ends with its stream") {
  good(js.create_stream(stream_of("S", {"s.>"})));
  for (const char* subject : {"s.a.1", "s.b", "s.a.2", "s.a.3"}) good(js.publish(subject, ""));
  Record<std::string> seen;
  const auto note = [&](const MessageView& message) { seen.add(std::string(message.subject)); };
  const Subscription reader =
      good(js.read_ordered("S",
                           {.filter_subjects = {"s.a.*"},
                            .deliver = DeliverFrom::sequence,
                            .start_seq = 2,
                            .on_end = [&](const Error&) { seen.add("end"); }},
                           note));
  good(js.publish("s.a.4", ""));
  for (const char* subject : {"s.a.2", "s.a.3", "s.a.4"}) CHECK(seen.next() == subject);
  good(js.delete_stream("S"));
  CHECK(seen.next() == "end");
  CHECK(code_in(js.read_ordered("S", {}, note)) == Errc::not_found);
  CHECK(code_in(js.read_ordered("S", {.filter_subjects = {"a..b"}}, note)) ==
        Errc::invalid_argument);
  CHECK(contains(js.publish("no.stream", "").error().text,
                 "no stream stores this subject: no.stream"));
}

TEST_CASE("the field or `more` sets the replicas, whichever a program has changed") {
  const auto written = [](const StreamConfig& config) {
    return good(read_stream_info("{\"config\":" + write_stream_config(config) + '}', "")).config;
  };
  CHECK(written({}).replicas == 0);
  const StreamConfig read = written({.replicas = 3});
  CHECK((read.replicas == 3 && read.more == R"("num_replicas":3)"));
  CHECK(written(with_unknown_settings({}, read)).replicas == 3);
  CHECK(written(with_unknown_settings({.replicas = 1}, read)).replicas == 1);
  StreamConfig by_field = read, by_text = read, unset = read;
  by_field.replicas = 5;
  by_text.more = R"("num_replicas":5)";
  unset.replicas = 0;
  CHECK((written(by_field).replicas == 5 && written(by_text).replicas == 5));
  CHECK(written(unset).replicas == 3);
  CHECK(written(changed_store_stream(read, {.replicas = 1})).replicas == 1);
  CHECK(written(changed_store_stream(read, {})).replicas == 3);
}

TEST_CASE("headers are listed, results are chained, and digests may be in lower case") {
  std::string listed;
  for (const auto [name, value] : header_fields("NATS/1.0 503\r\nA: 1 \r\nB:\r\nA: 2\r\n\r\n"))
    listed.append(name).append("=").append(value).append(";");
  CHECK(listed == "A=1;B=;A=2;");
  CHECK(header_fields("").empty());

  const auto half = [](int n) { return n % 2 == 0 ? Result<int>(n / 2) : Error{Errc::refused}; };
  const auto boxed = [](int n) { return std::make_unique<int>(n); };
  CHECK(*half(8).and_then(half).transform(boxed).transform([](auto box) { return *box; }) == 2);
  CHECK(code_in(half(6).and_then(half).transform([](int) {})) == Errc::refused);
  CHECK(*Result<void>().and_then([&] { return half(2); }) == 1);

  CHECK(is_same_digest("sha-256=aB-_", "SHA-256=aB+/="));
  CHECK_FALSE(is_same_digest("sha-256=ab", "SHA-256=aB"));
  CHECK_FALSE(is_same_digest("sha-256=aB", ""));
  const Result<std::unique_ptr<Client>> refused =
      pipit::connect("127.0.0.1:1", {.credentials = __FILE__});
  if (PIPIT_NKEYS) CHECK(contains(refused.error().text, __FILE__));
}

}  // namespace client_production_test
