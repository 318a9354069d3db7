// Uses what the C++ headers of 0.2.0 declare beyond api.cc to api-5.cc, except <pipit/asio.h>: parts,
// workers, the ordered reader, fresh logins, API prefixes, replicas and chains of results.
// It is kept as it is: each later release has to build it without a warning, and it has to end with
// the line "ok".
#include <pipit/await.h>
#include <pipit/connect.h>
#include <pipit/parts.h>

#include <atomic>
#include <coroutine>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <mutex>
#include <thread>

using namespace std::chrono_literals;
using pipit::Errc, pipit::Error, pipit::JetStream, pipit::MessageView, pipit::Result, pipit::Server;
namespace parts = pipit::parts;

namespace {

// After an error, value() prints it and aborts.
void check(bool good, const char* what, int line) {
  if (good) return;
  std::fprintf(stderr, "api-6.cc:%d: failed: %s\n", line, what);
  std::_Exit(1);
}
#define CHECK(...) check(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)
#define SOON(...) check(soon([&] { return __VA_ARGS__; }), #__VA_ARGS__, __LINE__)

bool soon(const std::function<bool()>& condition) {
  for (int i = 0; i < 2000; ++i, std::this_thread::sleep_for(10ms))
    if (condition()) return true;
  return false;
}

pipit::Options options_of(const std::string& text) {
  return pipit::parse_options("listen: \"127.0.0.1:-1\"\n" + text).value();
}
std::unique_ptr<Server> started(const std::string& text, const pipit::PartList& list) {
  auto server = Server::create_with(options_of(text), list).value();
  server->start().value();
  return server;
}
std::string url_of(const Server& server) {
  return "tcp://127.0.0.1:" + std::to_string(server.client_port());
}
const std::string kStreams = "jetstream { store_dir: \":memory:\", domain: hub }\n";

void results_and_headers() {
  const auto twice = [](int n) { return 2 * n; };
  const auto text = [](int n) -> Result<std::string> { return std::to_string(n); };
  Result<int> one = 1;
  const Result<int> two = 2, failed = Error{Errc::io, 0, "here", "no"};
  CHECK(*one.transform(twice) == 2 && *two.transform(twice).transform(twice).and_then(text) == "8");
  CHECK(*one.and_then(text) == "1" && failed.and_then(text).error().code == Errc::io);
  CHECK(*one.transform([](int) {}).and_then([] { return Result<void>(); }).transform([] {
    return 7;
  }) == 7);
  CHECK(
      *Result<std::unique_ptr<int>>(std::make_unique<int>(3)).transform([](std::unique_ptr<int> n) {
        return *n;
      }) == 3);

  const std::vector<pipit::HeaderField> fields =
      pipit::header_fields("NATS/1.0\r\nA:  1 \r\nB: 2\r\nA: 3\r\n\r\n");
  std::string all;
  for (auto [name, value] : fields) all.append(name).append(value);
  CHECK(all == "A1B2A3" && fields[1].name == "B" && fields[1].value == "2");
}

void settings() {
  using pipit::WriteTimeout;
  const pipit::Options plain,
      set = options_of(R"(write_timeout: retry, leafnodes { write_timeout: close }
    jetstream { limits { batch { max_inflight_per_stream: 1, max_inflight_total: 2, max_msgs: 3, timeout: "4s" } } })");
  CHECK(plain.write_timeout == WriteTimeout::standard &&
        plain.leafnodes.write_timeout == WriteTimeout::standard);
  CHECK(set.write_timeout == WriteTimeout::retry &&
        set.leafnodes.write_timeout == WriteTimeout::close);
  CHECK(set.jetstream.max_batch_inflight_per_stream == 1 &&
        set.jetstream.max_batch_inflight_total == 2);
  CHECK(set.jetstream.max_batch_size == 3 && set.jetstream.max_batch_timeout_ns == 4'000'000'000);
  const pipit::ResolverOptions resolver{.ca_file = "a", .cert_file = "b", .key_file = "c"};
  CHECK(resolver != pipit::ResolverOptions() && plain.tls.connection_rate_limit == 0);
}

// Each part alone has to serve these options, so it must go on bringing the parts that it brings now.
void each_part() {
  const std::string remote =
      R"(leafnodes { remotes: [ { url: "nats://127.0.0.1:1", disabled: true, )";
  const std::pair<const pipit::PartType*, std::string> all[] = {
      {parts::jetstream(), kStreams},
      {parts::mqtt(), kStreams + R"(mqtt { listen: "127.0.0.1:-1" })"},
      {parts::history(), kStreams + "history: [CHAT]"},
      {parts::presence(), "presence: [chat]"},
      {parts::http(), R"(websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true })"},
      {parts::tokens(),
       "authorization { openid { issuer: a, audience: b, secret: " + std::string(32, 's') + " } }"},
      {parts::fronts(),
       kStreams +
           R"(history: [CHAT], presence: [chat], leafnodes { listen: "127.0.0.1:-1", rooms: true })"},
      {parts::monitor(), R"(http: "127.0.0.1:-1")"},
      {parts::outbox(), kStreams + remote + "outbox { subjects: [up] } } ] }"},
      {parts::leaf(), R"(leafnodes { listen: "127.0.0.1:-1" })"}};
  for (const auto& [part, text] : all) {
    CHECK(Server::create_with(options_of(text), {part, part}).value());
    CHECK(Server::create_with(options_of(text), {}).error_code() == Errc::not_built);
  }
  const std::string core = R"(websocket { listen: "127.0.0.1:-1", no_tls: true }
    accounts { A { users: [ { user: a, password: a, sender_header: true, permissions { publish: [a] } } ] } })";
  CHECK(started(core, {})->reload(options_of(core + "\npresence: [chat]")).error_code() ==
        Errc::not_built);
}

void fresh_logins() {
  const auto server = started("authorization { user: ann, password: right }", {});
  std::atomic<int> asked{0};
  pipit::ConnectOptions options{.password = "replaced", .timeout = 10s, .reconnect_wait = 20ms};
  CHECK(options.max_refused_logins == 2);
  options.max_refused_logins = -1;
  options.get_login = [&]() -> Result<pipit::ClientLogin> {
    const int turn = ++asked;
    if (turn == 2) return Error{Errc::io, 0, "get_login", "no secret yet"};
    return pipit::ClientLogin{.user = "ann",
                              .password = turn > 2 && turn < 6 ? "wrong" : "right",
                              .token = "",
                              .nkey = "",
                              .credentials_text = ""};
  };
  const auto client = pipit::connect(url_of(*server), options).value();
  server->disconnect(client->id());
  SOON(client->status().reconnects == 1 && asked >= 6);
}

void workers(JetStream js) {
  js.create_stream({.name = "JOBS", .retention = pipit::Retention::workqueue, .replicas = 1})
      .value();
  const pipit::ConsumerConfig mail =
      js.create_consumer("JOBS", {.name = "mail", .replicas = 1})->config;
  const pipit::StreamConfig jobs = js.stream("JOBS")->config;
  CHECK(mail.replicas == 1 && mail.replicas_as_read == 1 && jobs.replicas == 1 &&
        jobs.replicas_as_read == 1);
  CHECK(pipit::KeyValue::create_bucket(js, {.bucket = "lamps", .replicas = 1})
            ->info()
            ->config.replicas == 1);
  CHECK(pipit::ObjectStore::create_store(js, {.store = "files", .replicas = 1})
            ->status()
            ->config.replicas == 1);
  CHECK(js.with_api_prefix("$JS.hub.API").stream("JOBS") &&
        !js.with_api_prefix("nobody").stream("JOBS"));

  std::atomic<int> begun{0}, done{0}, tasks{0}, ends{0};
  const auto on_job = [&](const MessageView& job) {
    ++begun;
    SOON(begun >= 3);  // three run at a time, and may block
    js.ack_and_wait(job).value();
    ++done;
  };
  for (int i = 0; i < 3; ++i) js.publish("JOBS", "job").value();
  pipit::Subscription worker = js.work("JOBS", "mail", {.concurrency = 3}, on_job).value();
  SOON(begun == 3);
  CHECK(worker.drain(20s) && done == 3 && pipit::WorkOptions().keep_alive &&
        pipit::WorkOptions().concurrency == 1);

  const pipit::WorkOptions options{
      .concurrency = 1,
      .executor =
          [&](std::function<void()> task) { ++tasks, std::thread(std::move(task)).detach(); },
      .keep_alive = false,
      .on_end = [&](const Error&) { ++ends; }};
  worker = js.work("JOBS", "mail", options, on_job).value();
  js.publish("JOBS", "job").value();
  SOON(done == 4 && tasks > 0 && js.consumer("JOBS", "mail")->waiting_for_more > 0);
  js.delete_stream("JOBS").value();
  SOON(ends == 1);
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
Task read_ends(JetStream js, std::promise<std::string> ends) {
  const pipit::ReadOptions options{.deliver = pipit::DeliverFrom::last};
  pipit::Feed<pipit::Message> all = (co_await pipit::read_ordered(js, "LOG")).value();
  pipit::Feed<pipit::Message> last = (co_await pipit::read_ordered(js, "LOG", options)).value();
  const pipit::Message oldest = (co_await pipit::next(all)).value();
  const pipit::Message newest = (co_await pipit::next(last)).value();
  ends.set_value(std::string(oldest->payload).append(newest->payload));
}

void readers(JetStream js) {
  js.create_stream({.name = "LOG", .subjects = {"log.*"}}).value();
  for (const std::string text : {"a", "b", "a", "b"}) js.publish("log." + text, text).value();
  std::promise<std::string> ends;
  auto awaited = ends.get_future();
  read_ends(js, std::move(ends));
  CHECK(awaited.wait_for(20s) == std::future_status::ready && awaited.get() == "ab");

  std::mutex mutex;
  std::string seen;
  const auto note = [&](const std::string& text) {
    return std::lock_guard(mutex), std::string(seen += text);
  };
  const auto on_message = [&](const MessageView& m) {
    note(std::to_string(JetStream::delivery(m)->stream_seq).append(m.payload));
  };
  pipit::Subscription reader = js.read_ordered("LOG", {}, on_message).value();
  js.publish("log.a", "new").value();
  SOON(note("") == "1a2b3a4b5new");
  const pipit::ReadOptions options{.filter_subjects = {"log.a"},
                                   .deliver = pipit::DeliverFrom::sequence,
                                   .start_seq = 2,
                                   .start_time = {},
                                   .headers_only = true,
                                   .on_end = [&](const Error&) { note(" end"); }};
  std::promise<pipit::Subscription> begun;
  auto second = begun.get_future();
  auto on_begun = [own = std::move(begun)](Result<pipit::Subscription> it) mutable {
    own.set_value(std::move(it).value());
  };
  js.read_ordered("LOG", options, on_message, std::move(on_begun)).value();
  reader = second.get();
  SOON(note("").ends_with("new35"));
  js.delete_stream("LOG").value();
  SOON(note("").ends_with("new35 end"));
}

}  // namespace

int main() {
  results_and_headers();
  settings();
  each_part();
  fresh_logins();
  const auto server = started(kStreams, {parts::jetstream()});
  for (const auto& client :
       {server->connect().value(), pipit::connect(url_of(*server), {.timeout = 10s}).value()}) {
    workers(JetStream(*client, 20s));
    readers(JetStream(*client, 20s));
  }
  std::puts("ok");
}
