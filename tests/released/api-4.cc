// Uses everything that the installed C++ headers of 2026-12-28 declare beyond api.cc to api-3.cc,
// except pipit/asio.h: object stores, services, coroutines, feeds, callbacks that can only be
// moved, listeners, rooms, declared streams. It is kept as it is: each later release has to build
// it without a warning, and it has to end with the line "ok".
#include <arpa/inet.h>
#include <pipit/await.h>
#include <pipit/callback.h>
#include <pipit/feed.h>
#include <pipit/object_store.h>
#include <pipit/service.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <concepts>
#include <coroutine>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <type_traits>

using namespace std::chrono_literals;
using namespace std::string_literals;
using pipit::Errc, pipit::Result, pipit::kNsPerMs, pipit::kNsPerSecond;
using pipit::KeyValue, pipit::Message, pipit::ObjectInfo, pipit::ObjectStore;
using Texts = std::vector<std::string>;

namespace {

std::atomic<int> failures{0};

void check(bool good, const char* what, int line) {
  if (good) return;
  ++failures;
  std::fprintf(stderr, "api-4.cc:%d: failed: %s\n", line, what);
}
#define CHECK(...) check(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)

std::string folder;

[[noreturn]] void give_up() {
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
  std::_Exit(1);
}
// What has to hold, or to work: without it nothing below has a meaning.
#define NEED(...) (CHECK(__VA_ARGS__), failures == 0 ? void() : give_up())
#define MUST(...) must((__VA_ARGS__), #__VA_ARGS__, __LINE__)
template <class T>
T must(Result<T> result, const char* what, int line) {
  if (!result.ok()) {
    std::fprintf(stderr, "api-4.cc:%d: failed: %s\n  %s: %s\n", line, what, result.error().where,
                 result.error().text.c_str());
    give_up();
  }
  if constexpr (!std::is_void_v<T>) return std::move(result).value();
}
template <class T>
Errc code(const Result<T>& result) {
  return result.ok() ? Errc::ok : result.error().code;
}

template <class T>
T arrived(std::future<T> future) {
  NEED(future.wait_for(30s) == std::future_status::ready);
  return future.get();
}
// Makes a call whose last argument is `then`, and gives the value that `then` gets. That callback can
// only be moved.
#define then [own = std::move(promise)](auto result) mutable { own.set_value(std::move(result)); }
#define THEN(T, ...)                         \
  [&] {                                      \
    std::promise<Result<T>> promise;         \
    auto future = promise.get_future();      \
    MUST(__VA_ARGS__);                       \
    return MUST(arrived(std::move(future))); \
  }()

bool has(std::string_view text, std::string_view part) { return text.find(part) != text.npos; }
std::string contents(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

template <class Condition>
bool soon(Condition condition) {
  for (int i = 0; i < 1000; ++i, ::usleep(10'000))
    if (condition()) return true;
  return false;
}

sockaddr_in loopback(int port) {
  sockaddr_in address{};
  address.sin_family = AF_INET, address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

// A connection to a port of 127.0.0.1, or to a Unix socket.
struct Wire {
  const pipit_socket fd;
  explicit Wire(int port) : fd(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address = loopback(port);
    CHECK(::connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
  }
  explicit Wire(const std::string& path) : fd(::socket(AF_UNIX, SOCK_STREAM, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    CHECK(::connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
  }
  ~Wire() { ::close(fd); }
  // Sends `words`. Whether `part` comes before the connection ends.
  bool answers(const std::string& words, const std::string& part) const {
    ::send(fd, words.data(), words.size(), MSG_NOSIGNAL);
    std::string heard;
    while (!has(heard, part)) {
      char some[4096];
      pollfd watched{.fd = fd, .events = POLLIN, .revents = 0};
      const ssize_t got = ::poll(&watched, 1, 10'000) == 1 ? ::read(fd, some, sizeof some) : 0;
      if (got <= 0) return false;
      heard.append(some, static_cast<size_t>(got));
    }
    return true;
  }
};

std::unique_ptr<pipit::Server> started(const pipit::Options& options) {
  auto server = MUST(pipit::Server::create(options));
  MUST(server->start());
  return server;
}

pipit::Options without_disk() {
  pipit::Options options{.host = "127.0.0.1", .port = -1};
  options.jetstream = {.enabled = true, .store_dir = ":memory:"};
  return options;
}

// The smallest coroutine that a program can have. It begins at once.
struct Task {
  std::future<void> end;
  struct promise_type {
    std::promise<void> ended;
    Task get_return_object() { return {ended.get_future()}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() { ended.set_value(); }
    void unhandled_exception() { std::abort(); }
  };
};
#define AWAIT(...) MUST(co_await pipit::__VA_ARGS__)

// -- Types, and values that nothing below needs ---------------------------------------------------

template <class T, class Signature>
constexpr bool calls = std::is_same_v<T, std::function<Signature>>;
static_assert(calls<pipit::OnProgress, bool(uint64_t, uint64_t)>);
static_assert(calls<ObjectStore::Source, Result<size_t>(std::span<char>)>);
static_assert(calls<ObjectStore::Sink, Result<void>(std::string_view)>);
static_assert(calls<pipit::Callback<void(int)>::Function, void(int)>);
static_assert(std::is_same_v<pipit::OnResult<int>, pipit::Callback<void(Result<int>)>>);
static_assert(std::is_same_v<pipit_socket, int> && ObjectStore::kMaxStringSize >= 64 << 20);
static_assert(pipit::kServiceErrorHeader == "Nats-Service-Error" &&
              pipit::kServiceErrorCodeHeader == "Nats-Service-Error-Code");
static_assert(std::equality_comparable<pipit::RoomOptions> &&
              std::equality_comparable<pipit::ListenerOptions> &&
              std::equality_comparable<pipit::LeafCompression>);

// A program may name some fields and leave out the others, without a warning.
template <class... T>
void unused(const T&...) {}
void some_fields() {
  unused(pipit::RoomOptions{.presence_grace_ns = 1}, pipit::ListenerOptions{.port = -1},
         pipit::ObjectStoreConfig{.max_bytes = 1}, pipit::ObjectStoreStatus{.bytes = 1},
         ObjectInfo{.size = 1}, pipit::PutOptions{.chunk_size = 1}, pipit::GetOptions{},
         pipit::ObjectWatchOptions{.ignore_deletes = true}, pipit::ServiceConfig{.version = "1"},
         pipit::EndpointConfig{.subject = "a"}, pipit::EndpointStats{.errors = 1},
         pipit::FeedLimits{.bytes = 1}, pipit::Options{.allowed_algorithms = {"ed25519-nkey"}});
  using Mode = pipit::LeafCompression::Mode;
  for (const Mode mode :
       {Mode::off, Mode::accept, Mode::s2_auto, Mode::s2_fast, Mode::s2_better, Mode::s2_best})
    CHECK(pipit::LeafCompression{.mode = mode} != pipit::LeafCompression{});
  CHECK(pipit::LeafCompression{}.mode == Mode::standard && pipit::LeafOutbox{}.ordered);
  CHECK(pipit::Permissions{}.max_consumers == 20 && pipit::ServiceConfig{}.queue_group == "q");
  CHECK(pipit::RoomOptions{}.presence_grace_ns == 5 * kNsPerSecond);
  CHECK(pipit::FeedLimits{}.messages >= 65536 && pipit::Options{}.memory_limit == 0);

  int sum = 0;
  pipit::Callback<void(int)> add = [&sum, own = std::make_unique<int>(2)](int n) {
    sum = n + *own;
  };
  CHECK(add && !pipit::Callback<void()>() && !pipit::Callback<void()>(nullptr));
  const std::function<void(int)> function = std::move(add);
  function(3);
  CHECK(sum == 5);
}

// -- The new forms with a callback ---------------------------------------------------------------

void callbacks(pipit::Client& client, pipit::JetStream& js) {
  using pipit::ConsumerInfo, pipit::StoredMessage;
  std::atomic<int> heard{0};
  auto news = MUST(client.subscribe("news", [&heard, one = std::make_unique<int>(1)](
                                                const pipit::MessageView&) { heard += *one; }));
  MUST(client.publish("news", "one"));
  THEN(void, client.flush(10s, then));
  CHECK(heard == 1);
  MUST(client.publish("news", "two"));
  THEN(void, news.drain(10s, then));
  CHECK(heard == 2);

  MUST(js.create_stream({.name = "ORDERS", .subjects = {"orders.*"}}));
  MUST(js.publish("orders.a", "one")), MUST(js.publish("orders.a", "two"));
  CHECK(THEN(StoredMessage, js.message("ORDERS", 1, then)).payload == "one");
  CHECK(THEN(StoredMessage, js.get_message("ORDERS", 2, then)).payload == "two");
  CHECK(THEN(StoredMessage, js.last_message("ORDERS", "orders.a", then)).seq == 2);
  CHECK(THEN(std::vector<pipit::StreamInfo>, js.streams("orders.a", then)).size() == 1);
  pipit::ConsumerConfig config{.name = "worker"};
  MUST(js.create_consumer("ORDERS", config));
  config.max_deliver = 3;
  CHECK(THEN(ConsumerInfo, js.update_consumer("ORDERS", config, then)).config.max_deliver == 3);
  const Message first = THEN(Message, js.next("ORDERS", "worker", 10s, then));
  CHECK(first->payload == "one");
  THEN(void, js.ack_and_wait(*first, then));
  CHECK(THEN(ConsumerInfo, js.consumer("ORDERS", "worker", then)).acked_seq == 1);
  CHECK(THEN(ConsumerInfo, js.consumer_info("ORDERS", "worker", then)).pending == 1);
  CHECK(THEN(std::vector<ConsumerInfo>, js.consumers("ORDERS", then)).size() == 1);
  MUST(js.delete_stream("ORDERS"));

  KeyValue lamps = MUST(KeyValue::create_bucket(js, {.bucket = "lamps", .history = 2}));
  MUST(lamps.put("hall", "on")), MUST(lamps.put("hall", "off"));
  CHECK(THEN(Texts, KeyValue::buckets(js, then)) == Texts{"lamps"});
  CHECK(THEN(pipit::BucketInfo, lamps.info(then)).values == 2);
  CHECK(THEN(pipit::KeyValueEntry, lamps.get("hall", 1, then)).value == "on");
  CHECK(THEN(Texts, lamps.keys(then)) == Texts{"hall"});
  const auto count = [&](const pipit::KeyValueEntry& entry) { heard += entry.value == "off"; };
  auto watch = THEN(pipit::Subscription, lamps.watch({}, count, then));
  CHECK(soon([&] { return heard == 3; }));
  watch.close();
  MUST(KeyValue::delete_bucket(js, "lamps"));
}

// -- Object stores -------------------------------------------------------------------------------

ObjectStore::Source source_of(std::string text) {
  return [rest = std::move(text)](std::span<char> room) mutable -> Result<size_t> {
    const size_t size = rest.copy(room.data(), room.size());
    rest.erase(0, size);
    return size;
  };
}
ObjectStore::Sink sink_into(std::string& text) {
  return [&text](std::string_view piece) -> Result<void> {
    text += piece;
    return {};
  };
}

void objects(pipit::JetStream& js) {
  const pipit::ObjectStoreConfig config{.store = "maps",
                                        .description = "of the town",
                                        .ttl = 24h,
                                        .max_bytes = 1 << 20,
                                        .storage = pipit::StorageType::file,
                                        .compress = true,
                                        .metadata = {{"owner", "ann"}}};
  CHECK(code(ObjectStore::open(js, "maps")) == Errc::not_found);
  ObjectStore maps = MUST(ObjectStore::create_store(js, config));
  CHECK(maps.store() == "maps" && MUST(ObjectStore::open(js, "maps")).store() == "maps");
  CHECK(MUST(ObjectStore::stores(js)) == Texts{"maps"});

  std::atomic<int> present{0}, erased{0}, current{0}, ends{0};
  uint64_t so_far = 0;
  const pipit::OnProgress progress = [&](uint64_t bytes, uint64_t size) {
    so_far = bytes;
    return size == 3;
  };
  const ObjectInfo put = MUST(maps.put("a b/c", "abc",
                                       {.description = "three letters",
                                        .metadata = {{"scale", "1"}},
                                        .headers = {{"Kind", {"map", "small"}}},
                                        .chunk_size = 2,
                                        .on_progress = progress}));
  const ObjectInfo info = MUST(maps.info("a b/c"));
  CHECK(info.name == "a b/c" && info.description == "three letters" && so_far == 3);
  CHECK(info.metadata.at("scale") == "1" && info.headers.at("Kind") == Texts{"map", "small"});
  CHECK(info.size == 3 && info.chunks == 2 && !info.id.empty() && info.id == put.id);
  CHECK(info.digest == "SHA-256=ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0=");
  CHECK(info.revision > 0 && info.time.time_since_epoch() > 1'600'000'000s && !info.deleted);
  CHECK(info.link_store.empty() && info.link_name.empty());
  const auto watch =
      MUST(maps.watch({.updates_only = false,
                       .ignore_deletes = false,
                       .on_current = [&] { ++current; },
                       .on_end = [&](const pipit::Error&) { ++ends; }},
                      [&](const ObjectInfo& o) { ++(o.deleted ? erased : present); }));
  CHECK(soon([&] { return present == 1 && current == 1; }));

  const std::string path = folder + "/object";
  std::string text;
  so_far = 0;
  CHECK(MUST(maps.get("a b/c")) == "abc");
  CHECK(MUST(maps.get_file("a b/c", path, {.on_progress = progress})).size == 3 && so_far == 3);
  CHECK(MUST(maps.put_file("copy", path)).digest == info.digest && contents(path) == "abc");
  CHECK(code(maps.put_file("copy", path + ".missing")) == Errc::io);
  CHECK(code(maps.put("copy", "cancelled", {.on_progress = progress})) == Errc::closed);
  CHECK(MUST(maps.put_from("piped", source_of("from a source"))).size == 13);
  CHECK(MUST(maps.get_to("copy", sink_into(text))).name == "copy" && text == "abc");
  const std::vector<ObjectInfo> all = MUST(maps.list());
  CHECK(all.size() == 3 && all[0].name == "a b/c" && all[2].name == "piped");
  CHECK(soon([&] { return present == 3; }));
  MUST(maps.erase("copy"));
  CHECK(code(maps.get("copy")) == Errc::not_found && soon([&] { return erased == 1; }));
  const pipit::ObjectStoreStatus status = MUST(maps.status());
  CHECK(status.bytes > 16 && status.config.description == "of the town" && status.config.compress);
  CHECK(status.config.ttl == 24h && status.config.max_bytes == 1 << 20);
  CHECK(status.config.metadata.at("owner") == "ann");
  MUST(ObjectStore::delete_store(js, "maps"));
  CHECK(soon([&] { return ends == 1; }));

  // The same without waiting.
  THEN(ObjectStore, ObjectStore::create_store(js, config, then));
  maps = THEN(ObjectStore, ObjectStore::open(js, "maps", then));
  const auto count = [&](const ObjectInfo&) { ++present; };
  auto changes = THEN(pipit::Subscription, maps.watch({.updates_only = true}, count, then));
  CHECK(THEN(Texts, ObjectStore::stores(js, then)) == Texts{"maps"});
  CHECK(THEN(ObjectInfo, maps.put("one", "1", {}, then)).size == 1);
  CHECK(THEN(ObjectInfo, maps.put_file("two", path, {}, then)).size == 3);
  CHECK(THEN(ObjectInfo, maps.put_from("three", source_of("def"), {}, then)).size == 3);
  CHECK(soon([&] { return present == 6; }));
  changes.close();
  CHECK(THEN(std::string, maps.get("two", then)) == "abc");
  CHECK(THEN(ObjectInfo, maps.get_file("one", path, {}, then)).size == 1 && contents(path) == "1");
  CHECK(THEN(ObjectInfo, maps.get_to("three", sink_into(text), {}, then)).size == 3);
  CHECK(THEN(ObjectInfo, maps.info("one", then)).chunks == 1 && text == "abcdef");
  THEN(void, maps.erase("one", then));
  CHECK(THEN(std::vector<ObjectInfo>, maps.list(then)).size() == 2);
  CHECK(THEN(pipit::ObjectStoreStatus, maps.status(then)).config.store == "maps");
  THEN(void, ObjectStore::delete_store(js, "maps", then));
}

// An object and a deleted one as 59bd8ede stores them, and a link as other clients do.
void stored_objects(pipit::JetStream& js) {
  MUST(js.create_stream({.name = "OBJ_old",
                         .subjects = {"$O.old.C.>", "$O.old.M.>"},
                         .discard_new = true,
                         .allow_direct = true,
                         .allow_rollup = true}));
  MUST(js.publish("$O.old.C.SV8j5s8YkSssa0zQBoGwjN", "ab"));
  MUST(js.publish("$O.old.C.SV8j5s8YkSssa0zQBoGwjN", "c"));
  MUST(js.publish("$O.old.M.YSBiL2M=", R"({"name":"a b/c","description":"letters",
      "metadata":{"scale":"1"},"options":{"max_chunk_size":2},"bucket":"old",
      "nuid":"SV8j5s8YkSssa0zQBoGwjN","size":3,"mtime":"2026-01-01T17:59:16.503875792Z","chunks":2,
      "digest":"SHA-256=ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0="})"));
  MUST(js.publish("$O.old.M.Z29uZQ==", R"({"name":"gone","options":{},"bucket":"old",
      "nuid":"mcXkX1QKotcXd5wdS6m70r","size":0,"mtime":"2026-01-01T17:59:16.504324512Z","chunks":0,
      "deleted":true})"));
  MUST(js.publish("$O.old.M.bGluaw==", R"({"name":"link","bucket":"old","nuid":"L","size":0,
      "chunks":0,"options":{"link":{"bucket":"old","name":"a b/c"}}})"));
  ObjectStore old = MUST(ObjectStore::open(js, "old"));
  const std::vector<ObjectInfo> all = MUST(old.list());
  NEED(all.size() == 2);
  CHECK(all[0].metadata.at("scale") == "1" && all[1].link_store == "old" &&
        all[1].link_name == "a b/c");
  CHECK(MUST(old.get("a b/c")) == "abc" && MUST(old.get("link")) == "abc");
  CHECK(code(old.get("gone")) == Errc::not_found);
  MUST(ObjectStore::delete_store(js, "old"));
}

// -- Services ------------------------------------------------------------------------------------

void services(pipit::Client& client) {
  using pipit::Service, pipit::ServiceRequest;
  const auto ask = [&](std::string_view subject, std::string_view text = "") {
    return MUST(client.request(subject, text, 10s));
  };
  CHECK(code(Service::create(client, {.name = "shop", .version = "1"})) == Errc::invalid_argument);
  Service shop;
  shop = MUST(Service::create(client, {.name = "shop",
                                       .version = "1.2.3",
                                       .description = "sells things",
                                       .metadata = {{"site", "north"}},
                                       .queue_group = "tills",
                                       .on_end = [](const pipit::Error&) { CHECK(false); }}));
  const auto answer = [](ServiceRequest request) {
    pipit::Headers headers;
    MUST(headers.add("Kind", "answer"));
    if (request->payload == "plain") return MUST(request.respond((*request).subject));
    if (request->payload == "headers") return MUST(request.respond(headers, "copied"));
    if (request->payload == "own")
      return MUST(request.respond(headers, pipit::Payload::copy("own")));
    MUST(request.respond_error(400, "no such thing", "sorry", headers));
  };
  const pipit::ServiceGroup orders = shop.add_group("v1").add_group("orders", "clerks");
  MUST(orders.add_endpoint({.name = "buy",
                            .subject = "buy.*",
                            .metadata = {{"unit", "piece"}},
                            .queue_group = std::nullopt,
                            .stats_data = [] { return R"({"sold":7})"s; }},
                           answer));
  CHECK(ask("v1.orders.buy.tea", "plain")->payload == "v1.orders.buy.tea");
  CHECK(ask("v1.orders.buy.tea", "headers")->header("Kind") == "answer");
  CHECK(ask("v1.orders.buy.tea", "own")->payload == "own");
  const Message refusal = ask("v1.orders.buy.tea");
  CHECK(refusal->header(pipit::kServiceErrorHeader) == "no such thing" &&
        refusal->payload == "sorry");
  CHECK(refusal->header(pipit::kServiceErrorCodeHeader) == "400");
  CHECK(!shop.id().empty() && has(ask("$SRV.PING.shop")->payload, shop.id()));
  const Message about = ask("$SRV.INFO.shop." + std::string(shop.id()));
  for (const char* part : {"1.2.3", "sells things", "north", "piece"})
    CHECK(has(about->payload, part));
  CHECK(has(ask("$SRV.STATS")->payload, "\"sold\""));
  const pipit::EndpointStats stats = shop.stats().at(0);
  CHECK(stats.name == "buy" && stats.subject == "v1.orders.buy.*" && stats.queue_group == "clerks");
  CHECK(stats.requests == 4 && stats.errors == 1 && stats.last_error == "400:no such thing");
  CHECK(stats.processing_time > 0ns);
  shop.reset_stats();
  CHECK(shop.stats().at(0).requests == 0);

  // Another thread answers later.
  std::promise<ServiceRequest> taken;
  auto later = taken.get_future();
  MUST(shop.add_endpoint({.name = "later"},
                         [own = std::move(taken)](ServiceRequest request) mutable {
                           own.set_value(std::move(request));
                         }));
  auto reply = std::async(std::launch::async, [&] { return ask("later"); });
  ServiceRequest kept;
  kept = arrived(std::move(later));
  MUST(kept.respond("at last"));
  CHECK(arrived(std::move(reply))->payload == "at last" && !shop.stopped());
  MUST(shop.drain(10s));
  CHECK(shop.stopped() && code(shop.add_endpoint({.name = "late"}, answer)) == Errc::closed);

  shop = MUST(Service::create(client, {.name = "shop", .version = "2.0.0"}));
  THEN(void, shop.drain(10s, then));
  shop = MUST(Service::create(client, {.name = "shop", .version = "3.0.0"}));
  shop.stop();
  CHECK(shop.stopped() && code(client.request("$SRV.PING", "", 10s)) == Errc::no_responders);
}

// -- Coroutines. Each result gets a name, and options are variables, as await.h asks --------------

Task await_messages(pipit::Server& server, pipit::Client& client) {
  auto echo = MUST(client.subscribe(
      "echo", [&](const pipit::MessageView& m) { MUST(client.respond(m, m.payload)); }));
  const Message reply = AWAIT(request(client, "echo", "hello", 10s));
  CHECK(reply->payload == "hello");
  AWAIT(drain(echo, 10s));
  const Result<Message> nobody = co_await pipit::awaitables::request(client, "echo", "", 10s);
  CHECK(code(nobody) == Errc::no_responders);
  auto service = MUST(pipit::Service::create(client, {.name = "idle", .version = "1.0.0"}));
  AWAIT(drain(service, 10s));

  pipit::Feed<Message> feed;
  feed = MUST(pipit::subscribe(client, "news.*", "readers", {.messages = 2, .bytes = 1 << 20}));
  for (const char* text : {"one", "two", "dropped"}) MUST(client.publish("news.a", text));
  AWAIT(flush(client, 10s));
  const Message one = AWAIT(next(feed));
  const Message two = AWAIT(next(feed, 10s));
  const Result<Message> full = co_await pipit::next(feed, 10s);
  const Result<Message> late = co_await pipit::next(feed, 10ms);
  feed.close();
  const Result<Message> over = co_await pipit::next(feed);
  CHECK(one->payload == "one" && two->payload == "two" && code(full) == Errc::slow_consumer);
  CHECK(code(late) == Errc::timeout && code(over) == Errc::closed);

  const pipit::ClientOptions named{.name = "second"};
  const std::unique_ptr<pipit::Client> second = AWAIT(connect(server, named));
  pipit::Awaitable not_begun = pipit::flush(*second, 10s);
  MUST(co_await std::move(not_begun));
  const std::vector<pipit::ConnectionInfo> clients = AWAIT(connections(server));
  CHECK(std::ranges::count(clients, "second", &pipit::ConnectionInfo::name) == 1);
  const std::vector<pipit::LeafnodeInfo> links = AWAIT(leafnodes(server));
  CHECK(links.empty());
  pipit::Options smaller = without_disk();
  smaller.max_payload = 500'000;
  AWAIT(reload(server, smaller));
}

Task await_streams(pipit::JetStream& js) {
  pipit::StreamConfig config;
  config.name = "JOBS", config.subjects.push_back("jobs.*");
  AWAIT(create_stream(js, config));
  config.max_msgs = 10;
  AWAIT(update_stream(js, config));
  config.max_bytes = 10'000;
  AWAIT(create_or_update_stream(js, config));
  pipit::PublishOptions once;
  once.id = "first";
  AWAIT(publish(js, "jobs.a", "one", once));
  AWAIT(publish(js, "jobs.a", "two"));
  const pipit::PubAck ack = AWAIT(publish(js, "jobs.b", "three"));
  const pipit::StreamInfo info = AWAIT(stream(js, "JOBS"));
  const pipit::StreamInfo same = AWAIT(stream_info(js, "JOBS"));
  const std::vector<pipit::StreamInfo> streams = AWAIT(streams(js));
  CHECK(ack.seq == 3 && info.config.max_bytes == 10'000 && same.messages == 3 &&
        streams.size() == 1);
  const pipit::StoredMessage one = AWAIT(message(js, "JOBS", 1));
  const pipit::StoredMessage three = AWAIT(get_message(js, "JOBS", 3));
  const pipit::StoredMessage two = AWAIT(last_message(js, "JOBS", "jobs.a"));
  CHECK(has(one.headers, "first") && two.payload == "two" && three.payload == "three");

  pipit::ConsumerConfig worker;
  worker.name = "worker";
  AWAIT(create_consumer(js, "JOBS", worker));
  worker.max_deliver = 4;
  AWAIT(update_consumer(js, "JOBS", worker));
  const Message job = AWAIT(next(js, "JOBS", "worker", 10s));
  AWAIT(ack_and_wait(js, *job));
  const std::vector<Message> more = AWAIT(fetch(js, "JOBS", "worker", 1, 10s));
  CHECK(job->payload == "one" && more.size() == 1 && more[0]->payload == "two");
  const pipit::ConsumerInfo state = AWAIT(consumer(js, "JOBS", "worker"));
  const pipit::ConsumerInfo again = AWAIT(consumer_info(js, "JOBS", "worker"));
  const std::vector<pipit::ConsumerInfo> consumers = AWAIT(consumers(js, "JOBS"));
  CHECK(state.acked_seq == 1 && again.config.max_deliver == 4 && consumers.size() == 1);
  AWAIT(delete_consumer(js, "JOBS", "worker"));
  AWAIT(delete_message(js, "JOBS", 2));
  const uint64_t purged = AWAIT(purge(js, "JOBS"));
  CHECK(purged == 2);
  AWAIT(delete_stream(js, "JOBS"));
}

Task await_buckets(pipit::JetStream& js) {
  pipit::BucketConfig config;
  config.bucket = "lamps";
  AWAIT(create_bucket(js, config));
  config.history = 5;
  AWAIT(create_or_update_bucket(js, config));
  KeyValue lamps = AWAIT(open_bucket(js, "lamps"));
  const Texts names = AWAIT(buckets(js));
  pipit::Feed<pipit::KeyValueEntry> changes = AWAIT(watch(lamps));
  const uint64_t first = AWAIT(create(lamps, "hall", "on"));
  const pipit::KeyValueEntry change = AWAIT(next(changes, 10s));
  AWAIT(update(lamps, "hall", "off", first));
  AWAIT(put(lamps, "yard", "on"));
  const pipit::KeyValueEntry now = AWAIT(get(lamps, "hall"));
  const pipit::KeyValueEntry before = AWAIT(get(lamps, "hall", first));
  CHECK(names == Texts{"lamps"} && change.key == "hall" && now.value == "off" &&
        before.value == "on");
  AWAIT(erase(lamps, "hall"));
  const std::vector<pipit::KeyValueEntry> history = AWAIT(history(lamps, "hall"));
  AWAIT(purge(lamps, "hall"));
  const Texts keys = AWAIT(keys(lamps));
  const pipit::BucketInfo info = AWAIT(info(lamps));
  CHECK(history.size() == 3 && keys == Texts{"yard"} && info.values == 2);
  const pipit::WatchOptions options;
  const auto ignore = [](const pipit::KeyValueEntry&) {};
  const pipit::Subscription by_callback = AWAIT(watch(lamps, options, ignore));
  AWAIT(delete_bucket(js, "lamps"));
}

Task await_objects(pipit::JetStream& js) {
  pipit::ObjectStoreConfig config;
  config.store = "maps";
  AWAIT(create_store(js, config));
  ObjectStore maps = AWAIT(open_store(js, "maps"));
  const Texts names = AWAIT(stores(js));
  pipit::ObjectWatchOptions options;
  options.updates_only = true;
  pipit::Feed<ObjectInfo> changes = AWAIT(watch(maps, options));
  AWAIT(put(maps, "one", "abc"));
  const ObjectInfo change = AWAIT(next(changes, 10s));
  CHECK(names == Texts{"maps"} && change.name == "one");
  const std::string path = folder + "/awaited";
  std::string text;
  const ObjectStore::Source source = source_of("def");
  const ObjectStore::Sink sink = sink_into(text);
  AWAIT(get_file(maps, "one", path));
  AWAIT(put_file(maps, "two", path));
  AWAIT(put_from(maps, "three", source));
  AWAIT(get_to(maps, "three", sink));
  const std::string two = AWAIT(get(maps, "two"));
  const ObjectInfo info = AWAIT(info(maps, "two"));
  CHECK(two == "abc" && text == "def" && info.size == 3);
  AWAIT(erase(maps, "one"));
  const std::vector<ObjectInfo> list = AWAIT(list(maps));
  const pipit::ObjectStoreStatus status = AWAIT(status(maps));
  CHECK(list.size() == 2 && status.bytes > 6);
  AWAIT(delete_store(js, "maps"));
}

Task await_end(pipit::Server& server) {
  AWAIT(lame_duck(server));
  AWAIT(stop(server));
}

void clients() {
  const auto server = started(without_disk());
  const auto client = MUST(server->connect());
  pipit::JetStream js(*client, 10s);
  callbacks(*client, js);
  objects(js);
  stored_objects(js);
  services(*client);
  arrived(await_messages(*server, *client).end);
  arrived(await_streams(js).end);
  arrived(await_buckets(js).end);
  arrived(await_objects(js).end);

  std::promise<Errc> why;
  pipit::ServiceConfig config{.name = "last", .version = "1.0.0"};
  config.on_end = [&](const pipit::Error& error) { why.set_value(error.code); };
  const auto service = MUST(pipit::Service::create(*client, config));
  MUST(client->flush(10s));
  server->stop();
  CHECK(arrived(why.get_future()) == Errc::closed && !std::filesystem::exists(":memory:"));

  const auto idle = started({.host = "127.0.0.1", .port = -1});
  arrived(await_end(*idle).end);
}

// -- Listeners, declared streams, rooms ------------------------------------------------------------

void rooms() {
  using Protocol = pipit::ListenerOptions::Protocol;
  std::filesystem::create_directory(folder + "/public");
  std::ofstream(folder + "/public/index.html") << "a page";
  pipit::Options options = without_disk();
  options.memory_limit = 64 << 20;
  options.max_connect_line = 16384;
  options.bans_file = folder + "/bans";
  options.accounts = {"SITE"};
  options.account_options = {{.name = "SITE"}};
  pipit::AccountOptions& site = options.account_options[0];
  site.jetstream = {.enabled = true,
                    .streams = {R"({"name":"CHAT","subjects":["chat.*"]})"},
                    .buckets = {R"({"bucket":"settings","history":5})"}};
  site.rooms = {.history = {"CHAT"},
                .presence = {"chat.*"},
                .presence_grace_ns = 100 * kNsPerMs,
                .moderators = {"mia"}};
  options.authorization.users = {
      {.name = "ann",
       .password = "pw",
       .permissions = {.reply = {"_INBOX.>"}, .max_consumers = 2},
       .account = "SITE",
       .sender_header = true},
      {.name = "mia", .password = "pw", .account = "SITE", .trust_sender_header = true},
      {.name = "local", .account = "SITE"}};
  options.authorization.openid = {{.issuer = "login",
                                   .audience = {"chat"},
                                   .account = "SITE",
                                   .secret = std::string(32, 's'),
                                   .sender_header = true}};
  options.websocket.no_tls = options.websocket.sender_header = options.websocket.healthz = true;
  options.websocket.files = folder + "/public";
  options.mqtt.filter_subscriptions = options.mqtt.sender_header = true;
  options.listeners = {{.protocol = Protocol::nats,
                        .unix_path = folder + "/s",
                        .mode = 0660,
                        .tls = {},
                        .no_auth_user = "local",
                        .sender_header = true},
                       {.protocol = Protocol::websocket, .host = "127.0.0.1", .port = -1},
                       {.protocol = Protocol::mqtt, .host = "127.0.0.1", .port = -1},
                       {.protocol = Protocol::leaf, .host = "127.0.0.1", .port = -1}};
  const auto server = started(options);

  struct stat file {};
  CHECK(::stat((folder + "/s").c_str(), &file) == 0 && (file.st_mode & 0777) == 0660);
  CHECK(server->listener_port(0) == 0 && server->listener_port(4) == 0);
  CHECK(Wire(server->listener_port(1))
            .answers("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "a page"));
  CHECK(Wire(server->listener_port(1))
            .answers("GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n", " 200"));
  CHECK(Wire(server->listener_port(2))
            .answers("\x10\x16\0\4MQTT\4\xc2\0\0\0\1a\0\3ann\0\2pw"s, "\x20\2\0\0"s));
  CHECK(Wire(server->listener_port(3)).answers("", "INFO {"));

  const auto ann = MUST(server->connect({.user = "ann", .password = "pw"}));
  const auto mia = MUST(server->connect({.user = "mia", .password = "pw"}));
  pipit::JetStream js(*mia, 10s);
  CHECK(MUST(MUST(KeyValue::open(js, "settings")).info()).config.history == 5);
  pipit::PublishOptions passed_on;
  MUST(passed_on.headers.add("Pipit-User", "ben"));
  MUST(js.publish("chat.lobby", "of ben", passed_on));
  MUST(ann->request("chat.lobby", passed_on.headers, pipit::Payload::copy("of ann"), 10s));
  const Wire local(folder + "/s");
  CHECK(local.answers("CONNECT {\"verbose\":false}\r\nPUB chat.lobby 0\r\n\r\nPING\r\n", "PONG"));
  std::atomic<int> right{0}, present{0};
  const Texts senders = {"ben", "ann", "local"};
  const auto history =
      MUST(ann->subscribe("$PIPIT.LAST.9.chat.lobby", [&](const pipit::MessageView& m) {
        right += right < 3 && m.header("Pipit-User") == senders[static_cast<size_t>(right)];
      }));
  CHECK(soon([&] { return right == 3; }));
  const auto presence =
      MUST(mia->subscribe("$PIPIT.PRESENCE.chat.lobby", [&](const pipit::MessageView& m) {
        present += has(m.payload, "\"ann\"");
      }));
  CHECK(soon([&] { return present > 0; }));
  const Message banned =
      MUST(mia->request("$PIPIT.BAN", R"({"identity":"ann","duration":"1h"})", 10s));
  CHECK(!has(banned->payload, "error") && soon([&] { return ann->closed(); }));
  CHECK(std::filesystem::exists(options.bans_file));
}

// -- Leaf nodes ----------------------------------------------------------------------------------

void leaf_nodes() {
  using Mode = pipit::LeafCompression::Mode;
  pipit::Options options = without_disk();
  options.server_name = options.jetstream.domain = "hub";
  options.jetstream.streams = {R"({"name":"FLEET","subjects":["fleet.>"]})"};
  options.jetstream.buckets = {R"({"bucket":"routes"})"};
  options.leafnodes.host = "127.0.0.1", options.leafnodes.port = -1;
  options.leafnodes.users = {{.name = "van",
                              .password = "pw",
                              .max_msgs_per_second = 10'000,
                              .max_bytes_per_second = 1 << 20}};
  options.leafnodes.compression = {.mode = Mode::s2_auto,
                                   .rtt_thresholds_ns = {kNsPerMs, 9 * kNsPerMs}};
  options.leafnodes.trust_sender_header = true;
  CHECK(options.leafnodes.account.empty());
  const auto hub = started(options);

  // A server without JetStream uses that of its hub.
  pipit::Options edge{.host = "127.0.0.1", .port = -1, .default_js_domain = {{"$G", "hub"}}};
  edge.leafnodes.remotes = {
      {.urls = {"nats-leaf://van:pw@127.0.0.1:" + std::to_string(hub->leafnode_port())},
       .compression = {.mode = Mode::s2_fast},
       .trust_sender_header = true}};
  const auto front = started(edge);
  const auto page = MUST(front->connect());
  pipit::JetStream js(*page, 2s);
  CHECK(soon([&] { return js.stream("FLEET").ok(); }));
  CHECK(MUST(js.publish("fleet.1", "here")).stream == "FLEET" && KeyValue::open(js, "routes").ok());

  // The port of this socket refuses every connection.
  const int nobody = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address = loopback(0);
  socklen_t size = sizeof address;
  NEED(::bind(nobody, reinterpret_cast<sockaddr*>(&address), size) == 0);
  NEED(::getsockname(nobody, reinterpret_cast<sockaddr*>(&address), &size) == 0);
  edge = without_disk();
  edge.jetstream.domain = "van";
  edge.leafnodes.remotes = {
      {.urls = {"nats-leaf://127.0.0.1:" + std::to_string(ntohs(address.sin_port))},
       .outbox = {.subjects = {"fleet.>", "$KV.B.>"}, .ordered = false}}};
  const auto van = started(edge);
  CHECK(soon(
      [&] { return van->outboxes().size() == 1 && has(van->outboxes()[0].warning, "$KV.B"); }));
  const std::vector<pipit::LeafnodeInfo> links = MUST(van->leafnodes(10s));
  CHECK(links.size() == 1 && !links[0].connected && links[0].outbox == "OUTBOX");
  van->stop();
  ::close(nobody);
}

}  // namespace

int main() {
  folder = (std::filesystem::temp_directory_path() / "pipit-api-4-XXXXXX").string();
  if (::mkdtemp(folder.data()) == nullptr) return 2;
  some_fields();
  clients();
  rooms();
  leaf_nodes();
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
  if (failures == 0) std::puts("ok");
  return failures == 0 ? 0 : 1;
}
