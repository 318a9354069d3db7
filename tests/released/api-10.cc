// Uses what the C++ headers of 0.6.0 declare or promise beyond api.cc to api-9.cc: const streams,
// buckets and object stores, requests and answers with headers and a string, a drain that
// unsubscribes first, a worker whose thread exits, and a stop that acknowledges what it stores.
// Do not change it: each later release must build it without a warning, and it must print "ok".
#include <pipit/await.h>
#include <pipit/jetstream.h>
#include <pipit/key_value.h>
#include <pipit/object_store.h>
#include <pipit/server.h>
#include <pthread.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <thread>

static_assert(PIPIT_VERSION_NUMBER >= 600);

using namespace std::chrono_literals;
using pipit::Errc, pipit::JetStream, pipit::KeyValue, pipit::MessageView, pipit::ObjectStore,
    pipit::Result;
using Strings = std::vector<std::string>;

namespace {

// After an error, value() prints it and aborts.
void check(bool good, const char* what, int line) {
  if (good) return;
  std::fprintf(stderr, "api-10.cc:%d: failed: %s\n", line, what);
  std::_Exit(1);
}
#define CHECK(...) check(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)
#define SOON(...)                                                    \
  for (int i = 0; !(__VA_ARGS__); std::this_thread::sleep_for(10ms)) \
  check(++i < 2000, #__VA_ARGS__, __LINE__)

bool fails(const auto& result, Errc code) { return !result && result.error().code == code; }

// Begins a call with a completion callback, and waits for its result.
template <class T>
Result<T> waited(const auto& begin) {
  const auto promise = std::make_shared<std::promise<Result<T>>>();
  auto future = promise->get_future();
  begin([promise](Result<T> result) { promise->set_value(std::move(result)); }).value();
  CHECK(future.wait_for(20s) == std::future_status::ready);
  return future.get();
}
#define THEN(T, call, ...) \
  waited<T>([&](auto done) { return call(__VA_ARGS__ __VA_OPT__(, ) done); })

void streams(const JetStream& js) {
  using pipit::ConsumerInfo, pipit::Message, pipit::PubAck, pipit::StoredMessage, pipit::StreamInfo,
      pipit::Subscription;
  const pipit::StreamConfig log{.name = "LOG", .subjects = {"log.*"}};
  const pipit::ConsumerConfig all{.name = "all"};
  CHECK(js.create_stream(log) && THEN(StreamInfo, js.create_stream, log));
  CHECK(js.update_stream(log) && THEN(StreamInfo, js.update_stream, log));
  CHECK(js.create_or_update_stream(log) && THEN(StreamInfo, js.create_or_update_stream, log));
  CHECK(js.stream("LOG") && js.stream_info("LOG") && THEN(StreamInfo, js.stream, "LOG") &&
        THEN(StreamInfo, js.stream_info, "LOG"));
  CHECK(js.streams()->size() == 1 &&
        THEN(std::vector<StreamInfo>, js.streams, "log.*")->size() == 1);
  CHECK(js.request("STREAM.NAMES") && THEN(std::string, js.request, "STREAM.NAMES", ""));
  CHECK(js.create_consumer("LOG", all) && THEN(ConsumerInfo, js.create_consumer, "LOG", all));
  CHECK(js.update_consumer("LOG", all) && THEN(ConsumerInfo, js.update_consumer, "LOG", all));
  CHECK(js.consumer("LOG", "all") && THEN(ConsumerInfo, js.consumer, "LOG", "all"));
  CHECK(js.consumer_info("LOG", "all") && THEN(ConsumerInfo, js.consumer_info, "LOG", "all"));
  CHECK(js.consumers("LOG")->size() == 1 &&
        THEN(std::vector<ConsumerInfo>, js.consumers, "LOG")->size() == 1);

  const auto publish = [js](std::string_view text) {
    return js.publish("log.a", text);
  };  // not mutable
  CHECK(publish("1") && js.publish("log.a", pipit::Payload::copy("2")) &&
        THEN(PubAck, js.publish, "log.a", "3", {}));
  CHECK(THEN(PubAck, js.publish, "log.a", pipit::Payload::copy("4"), {})->seq == 4);
  CHECK(js.message("LOG", 1) && js.get_message("LOG", 1) &&
        js.last_message("LOG", "log.a")->seq == 4);
  CHECK(THEN(StoredMessage, js.message, "LOG", 1) && THEN(StoredMessage, js.get_message, "LOG", 1));
  CHECK(THEN(StoredMessage, js.last_message, "LOG", "log.a")->seq == 4);

  const Message first = js.next("LOG", "all", 20s).value(),
                second = THEN(Message, js.next, "LOG", "all", 20s).value();
  const auto third = js.fetch("LOG", "all", 1, 20s).value(),
             fourth = THEN(std::vector<Message>, js.fetch, "LOG", "all", 1, 20s).value();
  CHECK(js.in_progress(*first) && js.ack_and_wait(*first) && THEN(void, js.ack_and_wait, *second));
  CHECK(js.term(*third.at(0), "unwanted") && js.give_back(*fourth.at(0)) &&
        js.nak(*js.next("LOG", "all", 20s).value()));
  std::atomic<int> seen = 0;
  const auto ack = [js, &seen](const MessageView& message) { js.ack(message).value(), ++seen; };
  const auto count = [&seen](const MessageView&) { ++seen; };
  Subscription reader = js.consume("LOG", "all", ack).value();
  SOON(seen == 1);
  CHECK(reader.drain(20s) && publish("5"));
  reader = js.consume("LOG", "all", {.max_messages = 1}, ack).value();
  SOON(seen == 2);
  reader = js.read_ordered("LOG", {}, count).value();
  SOON(seen == 7);
  reader = THEN(Subscription, js.read_ordered, "LOG", {}, count).value();
  SOON(seen == 12);
  reader.close();

  CHECK(!js.replay("NONE", "LOG", "all") &&
        !THEN(pipit::Replayed, js.replay, "NONE", "LOG", "all", {}));
  CHECK(js.delete_message("LOG", 1) && THEN(void, js.delete_message, "LOG", 2));
  CHECK(js.purge("LOG").value() == 3 && THEN(uint64_t, js.purge, "LOG", {}).value() == 0);
  CHECK(js.delete_consumer("LOG", "all") &&
        fails(THEN(void, js.delete_consumer, "LOG", "all"), Errc::not_found));
  CHECK(js.delete_stream("LOG") && fails(THEN(void, js.delete_stream, "LOG"), Errc::not_found));
}

void buckets(const JetStream& js) {
  using Entry = pipit::KeyValueEntry;
  const pipit::BucketConfig lamps{.bucket = "lamps", .history = 10};
  CHECK(KeyValue::create_bucket(js.in_domain("hub"), lamps) &&
        THEN(KeyValue, KeyValue::create_bucket, js, lamps));
  CHECK(KeyValue::create_or_update_bucket(js, lamps) &&
        THEN(KeyValue, KeyValue::create_or_update_bucket, js, lamps));
  CHECK(KeyValue::buckets(js).value() == Strings{"lamps"} &&
        THEN(Strings, KeyValue::buckets, js)->size() == 1);
  CHECK(KeyValue::open(js.in_domain("hub"), "lamps") &&
        THEN(KeyValue, KeyValue::open, js.in_domain("hub"), "lamps"));
  const KeyValue kv = KeyValue::open(js, "lamps").value();
  CHECK(kv.create("a", "1") && THEN(uint64_t, kv.create, "b", "2", 0s) && kv.update("a", "3", 1) &&
        THEN(uint64_t, kv.update, "b", "4", 2));
  CHECK(kv.put("a", "5") && THEN(uint64_t, kv.put, "b", "6").value() == 6);
  CHECK(kv.get("a")->value == "5" && kv.get("a", 1)->value == "1" && THEN(Entry, kv.get, "b") &&
        THEN(Entry, kv.get, "b", 2));
  CHECK(kv.keys()->size() == 2 && THEN(Strings, kv.keys)->size() == 2 &&
        THEN(Strings, kv.keys, "a")->size() == 1);
  CHECK(kv.history("a")->size() == 3 && THEN(std::vector<Entry>, kv.history, "b")->size() == 3);
  CHECK(kv.info()->values == 6 && THEN(pipit::BucketInfo, kv.info));
  const auto ignore = [](const Entry&) {};
  CHECK(kv.watch({}, ignore) && THEN(pipit::Subscription, kv.watch, {}, ignore));
  CHECK(kv.erase("a") && THEN(uint64_t, kv.erase, "b", 0) && kv.purge("a") &&
        THEN(uint64_t, kv.purge, "b", 0));
  CHECK(KeyValue::delete_bucket(js, "lamps") &&
        fails(THEN(void, KeyValue::delete_bucket, js, "lamps"), Errc::not_found));
}

void objects(const JetStream& js, const std::string& file) {
  using Info = pipit::ObjectInfo;
  const pipit::ObjectStoreConfig files{.store = "files"};
  CHECK(ObjectStore::create_store(js.in_domain("hub"), files) &&
        THEN(ObjectStore, ObjectStore::create_store, js, files));
  CHECK(ObjectStore::create_or_update_store(js, files) &&
        THEN(ObjectStore, ObjectStore::create_or_update_store, js, files));
  CHECK(ObjectStore::stores(js).value() == Strings{"files"} &&
        THEN(Strings, ObjectStore::stores, js)->size() == 1);
  CHECK(THEN(ObjectStore, ObjectStore::open, js.in_domain("hub"), "files"));
  const ObjectStore store = ObjectStore::open(js, "files").value();
  CHECK(store.put("a", "text") && THEN(Info, store.put, "b", "text", {}) &&
        store.get("a").value() == "text" && THEN(std::string, store.get, "b"));
  CHECK(store.get_file("a", file) && THEN(Info, store.get_file, "b", file, {}));
  CHECK(store.put_file("a", file) && THEN(Info, store.put_file, "b", file, {})->size == 4);
  const auto sink = [](auto) { return Result<void>(); };
  const auto nothing = [](auto) { return Result<size_t>(0); };
  CHECK(store.get_to("a", sink) && THEN(Info, store.get_to, "b", sink, {}));
  CHECK(store.put_from("a", nothing) && THEN(Info, store.put_from, "b", nothing, {})->size == 0);
  CHECK(store.info("a") && THEN(Info, store.info, "b") && store.list()->size() == 2 &&
        THEN(std::vector<Info>, store.list)->size() == 2);
  CHECK(store.status() && THEN(pipit::ObjectStoreStatus, store.status));
  const auto ignore = [](const Info&) {};
  CHECK(store.watch({}, ignore) && THEN(pipit::Subscription, store.watch, {}, ignore));
  CHECK(store.erase("a") && THEN(void, store.erase, "b"));
  CHECK(ObjectStore::delete_store(js, "files") &&
        fails(THEN(void, ObjectStore::delete_store, js, "files"), Errc::not_found));
}

struct Task {
  struct promise_type {
    Task get_return_object() { return {}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::abort(); }
  };
};
Task awaits(pipit::Client& client, const JetStream js, const pipit::Headers headers,
            std::promise<std::string> answer) {
  const pipit::BucketConfig config{.bucket = "awaited"};
  const KeyValue kv = (co_await pipit::create_bucket(js, config)).value();
  (co_await pipit::put(kv, "key", "awaited")).value();
  const std::string text = (co_await pipit::get(kv, "key")).value().value;
  answer.set_value(
      std::string((co_await pipit::request(client, "echo", headers, text, 20s)).value()->payload));
}

void headers(pipit::Client& client) {
  pipit::Headers trace;
  trace.add("Trace", "7").value();
  const auto echo =
      client
          .subscribe("echo",
                     [&](const MessageView& request) {
                       client
                           .respond(request, pipit::Headers::parse(request.headers).value(),
                                    request.payload)
                           .value();
                     })
          .value();
  const auto is = [](const auto& reply, std::string_view payload) {
    return reply->payload == payload && reply->header("Trace") == "7";
  };
  const char* const pointer = "pointer";
  CHECK(is(client.request("echo", trace, "literal", 20s), "literal") &&
        is(client.request("echo", trace, pointer, 20s), pointer));
  CHECK(is(client.request("echo", trace, std::string("string"), 20s), "string"));
  CHECK(is(client.request("echo", trace, std::string_view("view"), 20s), "view"));
  CHECK(is(client.request("echo", trace, {}, 20s), ""));  // not ambiguous
  std::atomic<bool> answered = false;
  client
      .request("echo", trace, std::string("later"), 20s,
               [&](Result<MessageView> reply) { answered = is(reply, "later"); })
      .value();
  SOON(answered);
  CHECK(fails(client.respond(MessageView(), trace, "text"), Errc::invalid_argument));
  std::promise<std::string> answer;
  std::future<std::string> awaited = answer.get_future();
  awaits(client, JetStream(client, 20s), trace, std::move(answer));
  CHECK(awaited.wait_for(20s) == std::future_status::ready && awaited.get() == "awaited");
}

// The client gets all that it has published before the drain, but not what its last queued callback publishes.
void drains(pipit::Server& server) {
  const auto client = server.connect().value();
  std::atomic<int> before = 0, after = 0, drained = 0;
  const auto late = client->subscribe("late", [&](const MessageView&) { ++after; }).value();
  const auto early = client
                         ->subscribe("early",
                                     [&](const MessageView&) {
                                       std::this_thread::sleep_for(5ms);
                                       if (++before == 100) client->publish("late", "").value();
                                     })
                         .value();
  const auto begin =
      client
          ->subscribe(
              "begin",
              [&](const MessageView&) {
                for (int n = 0; n < 100; ++n) client->publish("early", "").value();
                client->drain(20s, [&](Result<void> result) { drained = result ? 1 : -1; }).value();
              })
          .value();
  client->publish("begin", "").value();
  SOON(drained != 0);
  CHECK(drained == 1 && before == 100 && after == 0);
}

void exiting_job(const JetStream& js) {
  CHECK(js.create_stream({.name = "JOBS"}) &&
        js.create_consumer("JOBS", {.name = "all", .ack_wait = 1h}) && js.publish("JOBS", ""));
  std::atomic<bool> ended = false;
  auto worker = js.work("JOBS", "all", {.on_end = [&](const pipit::Error&) { ended = true; }},
                        [](const MessageView&) { pthread_exit(nullptr); })
                    .value();
  SOON(ended);
  worker.close();
  CHECK(JetStream::delivery(*js.next("JOBS", "all", 20s).value())->attempt == 2);
}

// The disk may take more than the two seconds of a stop, so one of three stops has to acknowledge all publishes.
bool acknowledges_at_stop(const std::string& folder) {
  const auto server = pipit::Server::create({.dont_listen = true,
                                             .jetstream = {.enabled = true, .store_dir = folder}})
                          .value();
  server->start().value();
  const auto client = server->connect().value();
  const JetStream js(*client, 20s);
  js.create_stream({.name = "LAST"}).value();
  std::atomic<int> acknowledged = 0;
  for (int n = 0; n < 100; ++n)
    js.publish("LAST", "", {}, [&](Result<pipit::PubAck> ack) {
        acknowledged += ack.ok();
      }).value();
  server->stop();
  return acknowledged == 100;
}

}  // namespace

int main() {
  std::string folder = std::filesystem::temp_directory_path() / "api-10-XXXXXX";
  CHECK(mkdtemp(folder.data()));
  const auto server =
      pipit::Server::create(
          {.dont_listen = true,
           .jetstream = {.enabled = true, .store_dir = ":memory:", .domain = "hub"}})
          .value();
  server->start().value();
  const auto client = server->connect().value();
  const JetStream js(*client, 20s);
  streams(js);
  buckets(js);
  objects(js, folder + "/object");
  headers(*client);
  drains(*server);
  exiting_job(js);
  CHECK(acknowledges_at_stop(folder) || acknowledges_at_stop(folder) ||
        acknowledges_at_stop(folder));
  std::filesystem::remove_all(folder);
  std::puts("ok");
}
