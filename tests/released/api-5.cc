// Uses everything that the installed C++ headers of 2026-12-29 declare beyond api.cc to api-4.cc,
// except pipit/asio.h: the client over a socket, domains, job queues, Result as std::expected,
// logins of Mosquitto, fronts. It is kept as it is: each later release has to build it without a
// warning, and it has to end with the line "ok".
#include <arpa/inet.h>
#include <pipit/await.h>
#include <pipit/connect.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <concepts>
#include <coroutine>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <system_error>
#include <type_traits>

using namespace std::chrono_literals;
using namespace std::string_literals;
using pipit::Client, pipit::ClientStatus, pipit::Errc, pipit::JetStream, pipit::KeyValue;
using pipit::Message, pipit::ObjectStore, pipit::Result;
using State = ClientStatus::State;

namespace {

std::atomic<int> failures{0};

void check(bool good, const char* what, int line) {
  if (good) return;
  ++failures;
  std::fprintf(stderr, "api-5.cc:%d: failed: %s\n", line, what);
}
#define CHECK(...) check(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)

// What has to hold, or to work: without it nothing below has a meaning.
#define NEED(...) (CHECK(__VA_ARGS__), failures == 0 ? void() : std::_Exit(1))
#define MUST(...) must((__VA_ARGS__), #__VA_ARGS__, __LINE__)
template <class T>
T must(Result<T> result, const char* what, int line) {
  if (!result.ok()) {
    std::fprintf(stderr, "api-5.cc:%d: failed: %s\n  %s: %s\n", line, what, result.error().where,
                 result.error().text.c_str());
    std::_Exit(1);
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

// A connection to a port of 127.0.0.1.
struct Wire {
  const pipit_socket fd;
  explicit Wire(int port) : fd(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address = loopback(port);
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

std::string url_of(int port) { return "nats://127.0.0.1:" + std::to_string(port); }

// -- Results -------------------------------------------------------------------------------------

static_assert(std::same_as<Result<int>::value_type, int> &&
              std::same_as<Result<void>::value_type, void>);
static_assert(std::same_as<Result<int>::error_type, pipit::Error> &&
              std::same_as<Result<void>::error_type, pipit::Error>);
static_assert(std::is_error_code_enum_v<Errc> && std::equality_comparable<pipit::MqttLogin>);
static_assert(pipit::FeedLimits().messages == 512 << 10);

// A program may name some fields and leave out the others, without a warning.
template <class... T>
void unused(const T&...) {}

void results() {
  using Name = pipit::MqttLogin::Name;
  unused(ClientStatus{.id = 1}, pipit::DeadLetter{.seq = 1}, pipit::Replayed{.skipped = 1},
         pipit::ClientTls{.enabled = true, .ca_file = "ca.pem"}, Name::off, Name::common_name,
         Name::subject);
  Result<std::string> text = "one"s;
  const Result<std::string> same = text, unassigned;
  CHECK(text.has_value() && *text == *same && text->size() == same->size() && !text.error_code());
  CHECK(same.value_or("two") == "one" && unassigned.value_or("two") == "two" &&
        *std::move(text) == "one");
  CHECK(Result<int>().value_or(2) == 2 && unassigned.error_code() == Errc::invalid_argument);
  CHECK(Result<std::unique_ptr<std::string>>(std::make_unique<std::string>("four"))->size() == 4);
  const Result<void> good, late = pipit::Error{.code = Errc::timeout, .text = "late"};
  good.value();
  CHECK(good.has_value() && !good.error_code() && !late.has_value() &&
        late.error_code() == std::errc::timed_out);
  const std::error_code denied = Errc::denied;
  CHECK(denied == pipit::make_error_code(Errc::denied) && denied == std::errc::permission_denied);
  CHECK(denied.category() == pipit::errc_category() && denied.category().name() == "pipit"s &&
        !denied.message().empty());
  CHECK(pipit::Error{.code = Errc::closed, .text = "", .cancelled = true}.error_code() ==
        std::errc::operation_canceled);
}

// -- The client over a socket --------------------------------------------------------------------

void over_a_socket() {
  const pipit::ConnectOptions usual;
  CHECK(usual.echo && usual.inbox_prefix == "_INBOX" && usual.randomize &&
        !usual.retry_on_failed_connect);
  pipit::Options options{.host = "127.0.0.1", .port = -1};
  options.authorization.users = {{.name = "ann", .password = "pw"}};
  options.authorization.users[0].permissions.publish.deny = {"secret"};
  options.server_name = "first";
  const auto first = started(options);
  options.server_name = "second";
  const auto second = started(options);
  const std::string url = url_of(first->client_port()), other = url_of(second->client_port());
  CHECK(code(pipit::connect(url)) == Errc::denied);

  std::atomic<int> losses{0}, returns{0}, denials{0};
  const pipit::ConnectOptions all{
      .name = "program",
      .echo = true,
      .user = "ann",
      .password = "pw",
      .token = "",
      .nkey = "",
      .credentials = "",
      .tls = {},
      .inbox_prefix = "_MINE",
      .timeout = 10s,
      .randomize = false,
      .ignore_discovered_servers = true,
      .retry_on_failed_connect = false,
      .max_reconnects = -1,
      .reconnect_wait = 50ms,
      .reconnect_jitter = 1ms,
      .reconnect_jitter_tls = 1ms,
      .reconnect_buffer = 1 << 20,
      .ping_interval = 60s,
      .max_pings_out = 3,
      .max_pending = 8 << 20,
      .max_control_line = 4096,
      .on_status =
          [&](const ClientStatus& now) { ++(now.state == State::reconnecting ? losses : returns); },
      .on_error = [&](const pipit::Error& error) { denials += error.code == Errc::denied; }};
  const std::unique_ptr<Client> client = MUST(pipit::connect(url + "," + other, all));
  const ClientStatus status = client->status();
  CHECK(status.state == State::connected && status.id == client->id() && status.url == url);
  CHECK(!status.server_id.empty() && status.server_name == "first" &&
        !status.server_version.empty());
  CHECK(status.max_payload == 1 << 20 && !status.lame_duck && status.urls.size() == 2);
  CHECK(status.reconnects == 0 && status.dropped == 0 && status.last_error.code == Errc::ok);
  const auto echo = MUST(client->subscribe(
      "echo", [&](const pipit::MessageView& m) { MUST(client->respond(m, m.reply)); }));
  CHECK(client->request("echo", "", 10s)->payload.starts_with("_MINE."));
  MUST(client->publish("secret", ""));
  CHECK(soon([&] { return denials == 1; }));

  first->stop();
  CHECK(soon([&] { return losses > 0 && returns > 0; }));
  CHECK(client->status().server_name == "second" && client->status().reconnects == 1);
  MUST(client->request("echo", "", 10s));
  MUST(client->drain(10s));
  CHECK(client->closed() && client->status().state == State::closed);

  const auto later =
      THEN(std::unique_ptr<Client>,
           pipit::connect(other, {.user = "ann", .password = "pw", .timeout = 10s}, then));
  THEN(void, later->drain(10s, then));
  const auto inside = MUST(second->connect());
  CHECK(inside->status().state == State::connected && inside->drain(10s).ok() && inside->closed());
}

// -- Job queues, and settings without a field ----------------------------------------------------

void jobs(JetStream js) {
  pipit::StreamConfig dead{.name = "DEAD"};
  pipit::set_dead_letters_of(dead, {"JOBS.mail"});
  pipit::ConsumerConfig mail{.name = "mail", .max_deliver = 2};
  pipit::set_nak_delays(mail, {10ms, 1h});
  pipit::set_parallel_keys(mail);
  CHECK(mail.metadata["pipit.parallel_keys"] == "subject" &&
        mail.metadata.contains("pipit.nak_delays"));
  pipit::set_parallel_keys(mail, {2});
  MUST(js.create_stream(
      {.name = "JOBS", .subjects = {"jobs.*"}, .retention = pipit::Retention::workqueue}));
  MUST(js.create_stream(dead));
  CHECK(!mail.is_complete && MUST(js.create_consumer("JOBS", mail)).config.is_complete);
  MUST(js.publish("jobs.a", "one", {.id = "first", .retries = 0}));
  MUST(js.publish("jobs.a", "two"));
  const auto next = [&](std::string_view payload, uint64_t attempt) {
    Message job = MUST(js.next("JOBS", "mail", 10s));
    CHECK(job->payload == payload && JetStream::delivery(*job)->attempt == attempt);
    return job;
  };
  MUST(js.give_back(*next("one", 1)));
  MUST(js.nak(*next("one", 1)));
  MUST(js.nak(*next("one", 2)));
  MUST(js.term(*next("two", 1), "no address"));
  NEED(soon([&] { return js.stream("DEAD")->messages == 2 && js.stream("JOBS")->messages == 0; }));

  using Reason = pipit::DeadLetter::Reason;
  const pipit::StoredMessage one = MUST(js.message("DEAD", 1)), two = MUST(js.message("DEAD", 2));
  const pipit::DeadLetter worn = MUST(JetStream::dead_letter(one.headers)),
                          ended = MUST(JetStream::dead_letter(two.headers));
  CHECK(worn.stream == "JOBS" && worn.consumer == "mail" && worn.seq == 1 && worn.time <= one.time);
  CHECK(worn.deliveries == 2 && worn.reason == Reason::max_deliver && worn.msg_id == "first");
  CHECK(ended.reason == Reason::terminated && ended.text == "no address" && ended.id != worn.id);
  CHECK(code(JetStream::dead_letter("")) == Errc::invalid_argument);
  const pipit::Replayed some = MUST(js.replay("DEAD", "JOBS", "mail", {.seqs = {1, 9}}));
  CHECK(some.replayed == 1 && some.skipped == 1 && some.next_seq == 0);
  MUST(js.ack(*next("one", 1)));
  const pipit::ReplayOptions range{.from_seq = 2, .to_seq = 2, .filter = "jobs.*"};
  CHECK(THEN(pipit::Replayed, js.replay("DEAD", "JOBS", "mail", range, then)).replayed == 1);
  MUST(js.ack(*next("two", 1)));
  CHECK(soon([&] { return js.stream("DEAD")->messages == 0; }) &&
        js.replay("DEAD", "JOBS", "mail")->replayed == 0);
}

void settings(JetStream js) {
  const std::string more = R"("republish":{"src":">","dest":"again.>"})";
  const auto republishes = [&](const char* stream) {
    return has(js.stream(stream)->config.more, "again.");
  };
  MUST(js.create_stream({.name = "KEPT", .more = more}));
  CHECK(MUST(js.update_stream({.name = "KEPT", .max_msgs = 5})).config.is_complete &&
        republishes("KEPT"));
  CHECK(js.update_stream({.name = "KEPT", .is_complete = true}).ok() && !republishes("KEPT"));
  CHECK(KeyValue::create_bucket(js, {.bucket = "lamps", .more = more}).ok() &&
        republishes("KV_lamps"));
  MUST(ObjectStore::create_or_update_store(js, {.store = "files", .more = more}));
  ObjectStore files = THEN(ObjectStore, ObjectStore::create_or_update_store(
                                            js, {.store = "files", .description = "new"}, then));
  CHECK(files.status()->config.description == "new" && republishes("OBJ_files"));
  const auto put = files.put(
      "a", "bytes", {.chunk_size = 1, .on_progress = [](uint64_t, uint64_t) { return false; }});
  CHECK(code(put) == Errc::closed && put.error().cancelled);
}

Task awaited(std::string url, std::unique_ptr<Client>& client) {
  const pipit::ConnectOptions options{.timeout = 10s};
  client = AWAIT(connect_to(url, options));
  JetStream js(*client, 10s);
  const pipit::ObjectStoreConfig files{.store = "files"};
  AWAIT(create_or_update_store(js, files));
  const pipit::Replayed none = AWAIT(replay(js, "DEAD", "JOBS", "mail"));
  AWAIT(publish(js, "jobs.b", "three"));
  const pipit::ConsumeOptions singly{.max_messages = 1};
  pipit::Feed<Message> feed = AWAIT(consume(js, "JOBS", "mail", singly));
  const Message job = AWAIT(next(feed, 10s));
  CHECK(none.replayed == 0 && job->payload == "three");
  feed.close();
  AWAIT(drain(*client, 10s));
}

// -- A hub and a front ---------------------------------------------------------------------------

void fronts() {
  pipit::Options options = without_disk();
  CHECK(!options.jetstream.import_nats_store);
  options.account_options = {{.name = "$G", .rooms = {.history = {"CHAT"}}}};
  pipit::Options edge = options;
  options.server_name = options.jetstream.domain = "hub";
  options.jetstream.streams = {R"({"name":"CHAT","subjects":["chat.*"]})"};
  options.leafnodes.host = "127.0.0.1", options.leafnodes.port = -1;
  options.leafnodes.rooms = true;
  const auto hub = started(options);
  edge.server_name = "front";
  edge.leafnodes.remotes = {{.urls = {url_of(hub->leafnode_port())}, .rooms = true}};
  edge.authorization.openid = {{.issuer = "login",
                                .audience = {"chat"},
                                .secret = std::string(32, 's'),
                                .other_secrets = {std::string(32, 'o')},
                                .presence_claims = {"role"}}};
  const auto front = started(edge);
  const auto page = MUST(front->connect());
  JetStream there = JetStream(*page, 10s).in_domain("hub");
  NEED(soon([&] { return there.stream("CHAT").ok(); }));
  CHECK(code(there.in_domain("nowhere").stream("CHAT")) == Errc::no_responders);
  MUST(there.publish("chat.lobby", "hello"));
  std::atomic<int> copies{0};
  const auto history = MUST(
      page->subscribe("$PIPIT.LAST.9.chat.lobby", [&](const pipit::MessageView&) { ++copies; }));
  CHECK(soon([&] { return copies == 1; }));
}

void mqtt_logins() {
  using Name = pipit::MqttLogin::Name;
  pipit::Options options{.host = "127.0.0.1", .port = -1};
  options.authorization.users = {{.name = "ann", .password = "pw"}};
  options.mqtt.host = "127.0.0.1", options.mqtt.port = -1;
  options.mqtt.mqtt_login = {.name = Name::unchecked,
                             .account = "",
                             .users = {{"ann", pipit::Permissions()}},
                             .default_permissions = {.subscribe = {.deny = {">"}}}};
  options.listeners = {{.protocol = pipit::ListenerOptions::Protocol::mqtt,
                        .host = "127.0.0.1",
                        .port = -1,
                        .mqtt_login = {.name = Name::password}}};
  const auto server = started(options);
  const auto login = [](const char* user, const char* password) {
    return "\x10\x16\0\4MQTT\4\xc2\0\0\0\1a\0\3"s + user + "\0\2"s + password;
  };
  const std::string accepted = "\x20\2\0\0"s, subscribe = "\x82\6\0\1\0\1t\0"s;
  CHECK(Wire(server->mqtt_port()).answers(login("ann", "no") + subscribe, "\x90\3\0\1\0"s));
  CHECK(Wire(server->mqtt_port()).answers(login("ben", "no") + subscribe, "\x90\3\0\1\x80"s));
  CHECK(Wire(server->listener_port(0)).answers(login("ann", "pw"), accepted));
  CHECK(!Wire(server->listener_port(0)).answers(login("ann", "no"), accepted));
}

}  // namespace

int main() {
  results();
  over_a_socket();
  for (const bool inside : {true, false}) {
    const auto server = started(without_disk());
    const std::string url = url_of(server->client_port());
    std::unique_ptr<Client> other,
        client = MUST(inside ? server->connect() : pipit::connect(url, {.timeout = 10s}));
    jobs(JetStream(*client, 10s));
    settings(JetStream(*client, 10s));
    arrived(awaited(url, other).end);
  }
  fronts();
  mqtt_logins();
  if (failures == 0) std::puts("ok");
  return failures == 0 ? 0 : 1;
}
