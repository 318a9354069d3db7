// Uses everything that the installed C++ headers of 0.1.0 declare, as a program of that day does. It is
// kept as it is: each later release has to build it without a warning, and all its checks have to pass.
#include <arpa/inet.h>
#include <pipit/client.h>
#include <pipit/export.h>
#include <pipit/message.h>
#include <pipit/options.h>
#include <pipit/payload.h>
#include <pipit/result.h>
#include <pipit/server.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#ifndef PIPIT_API
#error "export.h no longer defines PIPIT_API"
#endif
#ifndef PIPIT_TRY
#error "result.h no longer defines PIPIT_TRY"
#endif

using namespace std::chrono_literals;
using namespace std::string_view_literals;

namespace {

int checks = 0, failures = 0;

void check(bool good, const char* what, int line) {
  ++checks;
  if (good) return;
  ++failures;
  std::fprintf(stderr, "api.cc:%d: %s\n", line, what);
}
#define CHECK(...) check(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)
// Prints why a call failed, too.
#define WORKS(...) works((__VA_ARGS__), #__VA_ARGS__, __LINE__)
template <class R>
bool works(const R& result, const char* what, int line) {
  check(result.ok(), what, line);
  if (!result.ok()) std::fprintf(stderr, "  %s: %s\n", result.error().where, result.error().text.c_str());
  return result.ok();
}

// -- result.h ------------------------------------------------------------------------------------

// With a default, since a value that a later release adds breaks no program that has one.
const char* name_of(pipit::Errc code) {
  switch (code) {
    case pipit::Errc::ok: return "ok";
    case pipit::Errc::invalid_argument: return "invalid_argument";
    case pipit::Errc::invalid_config: return "invalid_config";
    case pipit::Errc::not_built: return "not_built";
    case pipit::Errc::address: return "address";
    case pipit::Errc::io: return "io";
    case pipit::Errc::closed: return "closed";
    case pipit::Errc::exhausted: return "exhausted";
    case pipit::Errc::denied: return "denied";
    case pipit::Errc::slow_consumer: return "slow_consumer";
    case pipit::Errc::no_responders: return "no_responders";
    case pipit::Errc::timeout: return "timeout";
    default: return "?";
  }
}

pipit::Result<void> tries(bool good) {
  PIPIT_TRY(good ? pipit::Result<void>() : pipit::Result<void>(pipit::Error{
                                               .code = pipit::Errc::timeout,
                                               .sys_errno = 110,
                                               .where = "tries",
                                               .text = "it did not"}));
  return {};
}

void results() {
  CHECK(name_of(pipit::Errc::ok) == "ok"sv && static_cast<int>(pipit::Errc::ok) == 0);
  CHECK(name_of(pipit::Errc::timeout) == "timeout"sv);
  pipit::Error none;
  CHECK(none.code == pipit::Errc::ok && none.sys_errno == 0 && none.text.empty() && *none.where == 0);

  CHECK(tries(true).ok());
  pipit::Result<void> bad = tries(false);
  CHECK(!bad && !bad.ok() && bad.error().code == pipit::Errc::timeout);
  CHECK(bad.error().sys_errno == 110 && bad.error().where == "tries"sv);
  CHECK(bad.take_error().text == "it did not");

  pipit::Result<std::string> good = std::string("value");
  const pipit::Result<std::string>& same = good;
  CHECK(good && good.ok() && good.value() == "value" && same.value() == "value");
  good.value() += "s";
  const std::string moved = std::move(good).value();
  CHECK(moved == "values");
  pipit::Result<std::string> failed = pipit::Error{pipit::Errc::io, 5, "read", "no more"};
  CHECK(!failed && failed.error().sys_errno == 5 && failed.take_error().text == "no more");
}

// -- payload.h -----------------------------------------------------------------------------------

void payloads() {
  static int released = 0;
  const pipit::Payload::Release release = [](void* context) { ++*static_cast<int*>(context); };
  pipit::Payload empty;
  CHECK(empty.size() == 0 && empty.view().empty());
  pipit::Payload one = pipit::Payload::copy("one");
  pipit::Payload two = pipit::Payload::from(std::string("two"));
  pipit::Payload three = pipit::Payload::from(std::vector<std::byte>(3, std::byte{'3'}));
  pipit::Payload four = pipit::Payload::from(std::vector<unsigned char>(4, '4'));
  CHECK(one.view() == "one" && two.view() == "two" && three.view() == "333" && four.size() == 4);
  one.swap(two);
  CHECK(one.view() == "two" && two.view() == "one");
  pipit::Payload moved(std::move(one));
  three = std::move(moved);
  CHECK(three.view() == "two");
  {
    pipit::Payload lent = pipit::Payload::adopt("lent", 4, release, &released);
    CHECK(lent.view() == "lent" && released == 0);
  }
  CHECK(released == 1);
  pipit::Payload again = pipit::Payload::adopt("again", 5, release, &released);
  again.reset();
  CHECK(released == 2 && again.size() == 0);
  again = pipit::Payload::adopt("more", 4, release, &released);
  const std::pair<pipit::Payload::Release, void*> mine = again.detach();
  CHECK(released == 2 && again.size() == 0 && mine.first == release && mine.second == &released);
  pipit::Payload nobody = pipit::Payload::adopt("static", 6, nullptr, nullptr);
  CHECK(nobody.view() == "static");
}

// -- message.h without a server --------------------------------------------------------------------

void messages() {
  pipit::Headers headers;
  CHECK(headers.block().empty());
  CHECK(headers.add("A", "1").ok() && headers.add("B", "2").ok());
  CHECK(headers.add("a colon:", "x").error().code == pipit::Errc::invalid_argument);
  CHECK(headers.block() == "NATS/1.0\r\nA: 1\r\nB: 2\r\n\r\n");
  pipit::Result<pipit::Headers> parsed = pipit::Headers::parse("NATS/1.0 503\r\nC: 3\r\n\r\n");
  CHECK(parsed && parsed.value().add("D", "4").ok());
  CHECK(!pipit::Headers::parse("no block"));

  pipit::MessageView view;
  view.subject = "s", view.reply = "r", view.payload = "p";
  view.headers = parsed.value().block();
  CHECK(view.header("C") == "3"sv && view.header("D") == "4"sv && !view.header("c"));
  CHECK(view.status() == "503");
  pipit::Message kept = view.retain(), other;
  CHECK(kept->subject == "s" && (*kept).reply == "r" && kept->payload == "p");
  other = std::move(kept);
  pipit::Message third(std::move(other));
  CHECK(third->header("C") == "3"sv);
  static_assert(!std::is_copy_constructible_v<pipit::Message>);
}

// -- options.h -----------------------------------------------------------------------------------

const char* name_of(pipit::LogLevel level) {
  switch (level) {
    case pipit::LogLevel::fatal: return "fatal";
    case pipit::LogLevel::error: return "error";
    case pipit::LogLevel::warning: return "warning";
    case pipit::LogLevel::info: return "info";
    case pipit::LogLevel::debug: return "debug";
    case pipit::LogLevel::trace: return "trace";
    default: return "?";
  }
}

// Every field, in the order in which it is declared: a program may name them in braces.
pipit::Options every_option() {
  const pipit::TlsOptions tls{.certificates = {pipit::TlsCertificate{.cert_file = "", .key_file = ""}},
                              .ca_file = "",
                              .verify = false,
                              .timeout_ns = 3 * pipit::kNsPerSecond,
                              .handshake_first = pipit::TlsFirst::automatic,
                              .first_fallback_ns = 50 * pipit::kNsPerMs,
                              .min_version = "1.2",
                              .cipher_suites = {},
                              .curve_preferences = {},
                              .pinned_certs = {}};
  CHECK(tls.enabled() && tls.handshake_timeout_ns() == 3'000'000'000 && tls == tls);
  CHECK(tls.certificates[0] == pipit::TlsCertificate{});
  CHECK(pipit::TlsFirst::never != pipit::TlsFirst::always);
  CHECK(pipit::TlsOptions{}.handshake_timeout_ns() == 2 * pipit::kNsPerSecond);

  const pipit::Authorization authorization{
      .user = "", .password = "", .token = "s3cret", .timeout_ns = 2 * pipit::kNsPerSecond};
  CHECK(authorization.required() && !pipit::Authorization{}.required());
  CHECK(authorization == authorization && authorization != pipit::Authorization{});

  pipit::Options options{
      .host = "127.0.0.1",
      .port = -1,
      .dont_listen = false,
      .client_advertise = "",
      .server_name = "api.cc",
      .reactors = 1,
      .loop = nullptr,
      .config_file = "",
      .config_digest = "",
      .origins = nullptr,
      .server_tags = {"compat"},
      .server_metadata = {{"program", "api.cc"}},
      .max_control_line = 4096,
      .max_payload = 1024 * 1024,
      .max_connections = 100,
      .max_pending = 64 * 1024 * 1024,
      .max_subscriptions = 1000,
      .max_sub_tokens = 16,
      .max_closed_clients = 100,
      .ping_interval_ns = 120 * pipit::kNsPerSecond,
      .ping_max = 2,
      .write_deadline_ns = 10 * pipit::kNsPerSecond,
      .no_fast_producer_stall = false,
      .no_header_support = false,
      .disable_sublist_cache = false,
      .lame_duck_duration_ns = 100 * pipit::kNsPerMs,
      .lame_duck_grace_period_ns = 0,
      .authorization = authorization,
      .tls = {},
      .allow_non_tls = false,
      .websocket = pipit::WebsocketOptions{.host = "127.0.0.1",
                                           .port = -1,
                                           .advertise = "",
                                           .tls = {},
                                           .no_tls = true,
                                           .same_origin = false,
                                           .allowed_origins = {},
                                           .handshake_timeout_ns = 0,
                                           .compression = false,
                                           .authorization = {},
                                           .headers = {{"X-Program", "api.cc"}},
                                           .ping_interval_ns = 0},
      .jetstream = pipit::JetStreamOptions{.enabled = true,
                                           .store_dir = "",
                                           .max_memory_store = 16 << 20,
                                           .max_file_store = 16 << 20,
                                           .domain = "",
                                           .sync_always = true,
                                           .sync_interval_ns = 120 * pipit::kNsPerSecond,
                                           .strict = true,
                                           .duplicate_window_max_ns = 0,
                                           .request_queue_limit = 10'000,
                                           .max_buffered_msgs = 100'000,
                                           .max_buffered_size = 128 * 1024 * 1024},
      .http_host = "",
      .http_port = -1,
      .https_port = 0,
      .http_base_path = "",
      .debug = false,
      .trace = false,
      .trace_verbose = false,
      .max_traced_msg_len = 0,
      .log = nullptr,
      .on_event = nullptr};
  CHECK(options.monitor_port() == -1 && options.monitor_host() == "127.0.0.1");
  CHECK(options.websocket.enabled() && options.websocket == options.websocket);
  CHECK(options.jetstream == options.jetstream && !pipit::WebsocketOptions{}.enabled());
  return options;
}

void configurations() {
  auto read = pipit::parse_options("port: -1, max_payload: 2048, authorization { token: x }");
  if (WORKS(read)) {
    CHECK(read.value().port == -1 && read.value().max_payload == 2048);
    CHECK(read.value().authorization.token == "x");
  }
  auto wrong = pipit::parse_options("no_such_field: 1");
  CHECK(!wrong && wrong.error().code == pipit::Errc::invalid_config && !wrong.error().text.empty());
  // What a program relies on that sets nothing.
  const pipit::Options usual;
  CHECK(usual.host.empty() && usual.port == 4222 && usual.reactors == 1 && !usual.loop);
  CHECK(usual.max_payload == 1024 * 1024 && usual.max_pending == 64 * 1024 * 1024);
  CHECK(!usual.websocket.enabled() && !usual.jetstream.enabled && !usual.tls.enabled());
  CHECK(usual.jetstream.sync_always && usual.monitor_port() == 0);
}

// -- A round trip on each way to run -----------------------------------------------------------------

struct Seen {
  std::mutex mutex;
  std::string kinds, transports, names;
  std::atomic<int> lines{0};
};

// Says CONNECT and PING on a socket that was given away, and returns what came until PONG.
std::string talk(int fd) {
  std::string heard;
  const std::string_view words =
      "CONNECT {\"auth_token\":\"s3cret\",\"verbose\":false,\"name\":\"adopted\"}\r\nPING\r\n";
  for (size_t said = 0; heard.find("PONG\r\n") == std::string::npos;) {
    pollfd watched{fd, POLLIN, 0};
    if (::poll(&watched, 1, 10'000) != 1) break;
    char bytes[4096];
    const ssize_t size = ::read(fd, bytes, sizeof bytes);
    if (size <= 0) break;
    heard.append(bytes, static_cast<size_t>(size));
    if (said == 0 && heard.find("\r\n") != std::string::npos)
      said = static_cast<size_t>(std::max<ssize_t>(::write(fd, words.data(), words.size()), 0));
  }
  return heard;
}

void own_threads(const std::string& folder) {
  Seen seen;
  pipit::Options options = every_option();
  options.jetstream.store_dir = folder;
  const pipit::LogCallback log = [&](pipit::LogLevel level, std::string_view line) {
    if (name_of(level) != "?"sv && !line.empty()) ++seen.lines;
  };
  const pipit::EventCallback on_event = [&](const pipit::ConnectionEvent& event) {
    using Kind = pipit::ConnectionEvent::Kind;
    const std::lock_guard lock(seen.mutex);
    switch (event.kind) {
      case Kind::connected: seen.kinds += 'c'; break;
      case Kind::authenticated: seen.kinds += 'a'; break;
      case Kind::auth_failed: seen.kinds += 'f'; break;
      case Kind::disconnected: seen.kinds += 'd'; break;
    }
    seen.transports += std::string(event.transport) + (event.cid != 0 ? " " : "? ");
    seen.names += std::string(event.name) + std::string(event.user) + std::string(event.host) +
                  std::to_string(event.port) + std::string(event.reason) + " ";
  };
  options.log = log, options.on_event = on_event;

  auto created = pipit::Server::create(options);
  if (!WORKS(created)) return;
  std::unique_ptr<pipit::Server> server = std::move(created).value();
  if (!WORKS(server->start())) return;
  CHECK(server->client_port() > 0 && server->websocket_port() > 0 && server->monitor_port() > 0);
  CHECK(server->id().size() == 56 && server->id()[0] == 'N');
  CHECK(server->fd() == -1 && server->timeout() == -1ms);
  CHECK(server->poll().error().code == pipit::Errc::invalid_argument);

  CHECK(server->connect({.name = "", .echo = true, .user = "", .password = "", .token = "wrong"})
            .error().code == pipit::Errc::denied);
  const pipit::ClientOptions first{
      .name = "first", .echo = true, .user = "", .password = "", .token = "s3cret"};
  auto connected = server->connect(first);
  auto trusted = server->connect();
  if (!WORKS(connected) || !WORKS(trusted)) return;
  pipit::Client &client = *connected.value(), &other = *trusted.value();
  static_assert(!std::is_copy_constructible_v<pipit::Client>);
  CHECK(client.id() != other.id() && !client.closed());

  // Subscribe, the four ways to publish, keep a message, end subscriptions.
  std::vector<pipit::Message> kept;
  const pipit::Client::OnMessage keep = [&](const pipit::MessageView& message) {
    kept.push_back(message.retain());
  };
  auto subscribed = other.subscribe("data.*", "", keep);
  // Clients have no common order: without this, `client` may publish before `other` has subscribed.
  if (!WORKS(subscribed) || !WORKS(other.flush(10s))) return;
  pipit::Headers headers;
  CHECK(headers.add("Kind", "test").ok());
  const std::string large(100'000, 'x');
  CHECK(client.publish("data.view", "1", "answers").ok());
  CHECK(client.publish("data.view", headers, "2", "answers").ok());
  CHECK(client.publish("data.payload", pipit::Payload::copy(large), "answers").ok());
  CHECK(client.publish("data.payload", headers, pipit::Payload::from(std::string("4")), "").ok());
  CHECK(WORKS(client.flush(10s)) && WORKS(other.flush(10s)));
  CHECK(kept.size() == 4);
  if (kept.size() == 4) {
    CHECK(kept[0]->payload == "1" && kept[0]->reply == "answers" && kept[0]->headers.empty());
    CHECK(kept[1]->header("Kind") == "test"sv && kept[2]->payload == large);
    CHECK(kept[3]->subject == "data.payload" && kept[3]->payload == "4" && kept[3]->reply.empty());
  }
  pipit::Subscription subscription = std::move(subscribed).value(), moved(std::move(subscription));
  CHECK(moved && !subscription && !pipit::Subscription());
  subscription = std::move(moved);
  subscription.close_after(5);
  CHECK(other.flush(10s).ok());
  for (int i = 0; i < 3; ++i) CHECK(client.publish("data.more", "5").ok());
  CHECK(client.flush(10s).ok() && other.flush(10s).ok());
  CHECK(kept.size() == 5);
  subscription.close();

  // Requests, the four ways, and why there is no reply.
  auto service = other.subscribe("service", "workers", [&](const pipit::MessageView& message) {
    if (message.payload != "silence")
      check(other.respond(message, "re: " + std::string(message.payload)).ok(), "respond", __LINE__);
  });
  CHECK(WORKS(service) && WORKS(other.flush(10s)));
  auto reply = client.request("service", "one", 10s);
  if (WORKS(reply)) CHECK(reply.value()->payload == "re: one");
  reply = client.request("service", headers, pipit::Payload::copy("two"), 10s);
  if (WORKS(reply)) CHECK(reply.value()->payload == "re: two");
  for (bool with_headers : {false, true}) {
    std::promise<std::string> promise;
    const pipit::Client::OnReply on_reply = [&](pipit::Result<pipit::MessageView> message) {
      promise.set_value(message ? std::string(message.value().payload)
                                : name_of(message.error().code));
    };
    CHECK((with_headers ? client.request("service", headers, pipit::Payload::copy("3"), 10s, on_reply)
                        : client.request("service", "3", 10s, on_reply)).ok());
    auto future = promise.get_future();
    CHECK(future.wait_for(20s) == std::future_status::ready && future.get() == "re: 3");
  }
  CHECK(client.request("nobody", "", 10s).error().code == pipit::Errc::no_responders);
  CHECK(client.request("service", "silence", 50ms).error().code == pipit::Errc::timeout);

  // A stream of JetStream, by its API.
  reply = client.request("$JS.API.STREAM.CREATE.KEPT",
                         R"({"name":"KEPT","subjects":["kept.>"],"storage":"memory"})", 10s);
  if (WORKS(reply)) CHECK(reply.value()->payload.find("\"error\"") == std::string_view::npos);
  reply = client.request("kept.one", "1", 10s);
  if (WORKS(reply)) CHECK(reply.value()->payload.find("\"seq\":1") != std::string_view::npos);

  // A socket that was the program's.
  const int listener = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  CHECK(::bind(listener, reinterpret_cast<sockaddr*>(&address), size) == 0 && ::listen(listener, 1) == 0);
  CHECK(::getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size) == 0);
  const int outside = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  CHECK(::connect(outside, reinterpret_cast<sockaddr*>(&address), size) == 0);
  const int inside = ::accept(listener, nullptr, nullptr);
  if (WORKS(server->adopt(inside, {}, pipit::Handover::nats)))
    CHECK(talk(outside).find("PONG") != std::string::npos);
  CHECK(!server->adopt(-1, {}, pipit::Handover::websocket));
  ::close(outside), ::close(listener);

  // Other options.
  options.max_payload = 1000;
  if (WORKS(server->reload(options))) {
    CHECK(client.flush(10s).ok());
    (void)client.publish("data.large", large);  // clients in the process keep their limits
  }
  options.port = 1;
  CHECK(server->reload(options).error().code == pipit::Errc::invalid_argument);
  CHECK(WORKS(server->reload_certificates()));

  client.close();
  CHECK(client.closed() && client.publish("data.x", "").error().code == pipit::Errc::closed);
  std::promise<void> gone, ended;
  server->lame_duck([&] { gone.set_value(); });
  CHECK(gone.get_future().wait_for(20s) == std::future_status::ready);
  server->stop([&] { ended.set_value(); });
  CHECK(ended.get_future().wait_for(20s) == std::future_status::ready);
  server->stop();
  CHECK(other.flush(1s).error().code == pipit::Errc::closed);
  server.reset();
  CHECK(seen.lines > 0);
  CHECK(seen.kinds.find('c') != std::string::npos && seen.kinds.find('a') != std::string::npos);
  CHECK(seen.kinds.find('d') != std::string::npos);
  CHECK(seen.transports.find("in-process ") != std::string::npos);
  CHECK(seen.transports.find("tcp ") != std::string::npos);
  CHECK(seen.transports.find('?') == std::string::npos);
  CHECK(seen.names.find("adopted") != std::string::npos);
}

void driven_by_the_caller() {
  pipit::Options options;
  options.reactors = 0;
  options.dont_listen = true;
  auto created = pipit::Server::create(options);
  if (!WORKS(created)) return;
  pipit::Server& server = *created.value();
  CHECK(WORKS(server.start()) && server.client_port() == 0 && server.fd() >= 0);
  auto client = server.connect();
  if (!WORKS(client)) return;
  int heard = 0;
  auto subscription =
      client.value()->subscribe("tick", "", [&](const pipit::MessageView&) { ++heard; });
  CHECK(WORKS(subscription));
  for (int i = 0; i < 10; ++i) {
    CHECK(client.value()->publish("tick", "now").ok());
    pollfd watched{server.fd(), POLLIN, 0};
    const std::chrono::milliseconds most = server.timeout();
    ::poll(&watched, 1, most < 0ms ? 100 : static_cast<int>(most.count()));
    CHECK(server.poll().ok());
  }
  CHECK(heard == 10);
  server.stop();
  CHECK(server.poll().error().code == pipit::Errc::closed);
}

}  // namespace

int main() {
  results();
  payloads();
  messages();
  configurations();
  std::string folder = (std::filesystem::temp_directory_path() / "pipit-api-XXXXXX").string();
  if (::mkdtemp(folder.data()) == nullptr) return 2;
  own_threads(folder);
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
  driven_by_the_caller();
  std::printf("api.cc: %d checks passed, %d failed\n", checks - failures, failures);
  return failures == 0 ? 0 : 1;
}
