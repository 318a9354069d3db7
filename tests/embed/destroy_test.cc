// Destroys servers with open clients, links and parts of every kind, in each run mode. AddressSanitizer checks the memory; the
// test checks that connections end, and that callbacks are released and never called again.
//
// The first four seeds have all occupants, and the others a random half.
#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "pipit/key_value.h"
#include "pipit/object_store.h"
#include "pipit/service.h"
#include "pipit_config.h"
#include "tests/embed/host.h"
#include "tests/embed/seeds.h"
#include "tests/embed/traffic.h"
#include "tests/support/temp_dir.h"
#include "tests/support/ws_frame.h"
#if PIPIT_TLS
#include "tests/support/tls_client.h"
#endif

namespace destroy_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::string_literals;
using std::chrono::milliseconds;

// What the destroyed server is to its peer. A plain hub has no JetStream.
enum class Role : uint8_t { hub, plain_hub, edge, front };

constexpr const char* kConnect = R"(CONNECT {"verbose":false,"user":"app","pass":"pw"})"
                                 "\r\n";
constexpr const char* kHttpHeaders =
    " HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic YXBwOnB3\r\n";

std::string config_of(Role role, const TempDir& store, int hub_port) {
  const std::string url = "url: 'nats://leaf:pw@127.0.0.1:" + std::to_string(hub_port) + "'";
  std::string text = R"(
    listen: "127.0.0.1:-1", http: "127.0.0.1:-1"
    websocket { listen: "127.0.0.1:-1", no_tls: true, http_api: true, handshake_timeout: "10m" }
    presence: ["chat.*"]
  )";
  const std::string hub = R"(server_name: hub
    leafnodes { listen: "127.0.0.1:-1", authorization { user: leaf, password: pw, timeout: 600 }
  )";
  if (role == Role::plain_hub) return text + hub + '}';
  text += R"(mqtt { listen: "127.0.0.1:-1" }, history: [CHAT]
    jetstream { sync_interval: "1h", store_dir: ')" +
          store.path().string() + "'\n";
  if (role != Role::front) text += "streams: [{name: CHAT, subjects: ['chat.*']}]\n";
  if (role == Role::hub) return text + "domain: hub }\n" + hub + "rooms: true }";
  return text + "domain: leaf }\nserver_name: leaf, leafnodes { remotes: [{" + url +
         (role == Role::front ? ", rooms: true }] }" : ", outbox { subjects: ['out.>'] } }] }");
}

class Scene {
 public:
  Scene(Mode mode, uint32_t seed)
      : role_(static_cast<Role>(seed % 4)), has_all_(seed <= 4), random_(seed) {
    const auto start_peer = [this](Role role, int hub_port) {
      peer_ = std::make_unique<Host>(Mode::one_reactor,
                                     must(parse_options(config_of(role, peer_store_, hub_port))));
    };
    if (!is_hub()) start_peer(Role::hub, 0);
    host_ = std::make_unique<Host>(mode, own_options());
    if (is_hub())
      start_peer(has_streams() && by_chance() ? Role::front : Role::edge, server().leafnode_port());
    peer_client_ = peer_->client();
  }

  void play() {
    await_link();
    std::vector occupants{&Scene::subscribers,  &Scene::service,       &Scene::owned_clients,
                          &Scene::nats_sockets, &Scene::websocket,     &Scene::http_clients,
                          &Scene::half_open,    &Scene::waiting_login, &Scene::tls_clients};
    if (has_streams())
      occupants.insert(occupants.end(), {&Scene::stream_readers, &Scene::bucket_watcher,
                                         &Scene::mirror, &Scene::mqtt_devices});
    for (size_t left = occupants.size(); left > 0; --left) {
      std::swap(occupants.at(left - 1), occupants.at(below(left)));
      if (has_all_ || by_chance()) (this->*occupants.at(left - 1))();
    }
    if (!has_all_ && by_chance()) begin_work();
    begin_ending();
    destroy();
    check_remains();
  }

 private:
  size_t below(size_t limit) { return random_() % limit; }
  bool by_chance() { return below(2) == 1; }
  bool is_hub() const { return role_ <= Role::plain_hub; }
  bool has_streams() const { return role_ != Role::plain_hub; }
  Server& server() { return *host_->server; }
  // A callback that counts its calls, and whose destruction shows in the use count of `calls_`.
  auto counting() const {
    return [calls = calls_](auto&&...) { ++*calls; };
  }

  // The user "app" gets in. The login of any other waits for the program, or for a callout service that never answers.
  Options own_options() {
    std::string text = config_of(role_, store_, peer_ ? peer_->server->leafnode_port() : 0);
    has_callout_ = by_chance() && PIPIT_NKEYS;
    text += "\nauthorization { timeout: 600, users: [{user: app, password: pw}]\n";
    if (has_callout_)
      text +=
          "auth_callout { issuer: ABJHLOVMPA4CI6R5KLNGOB4GSLNIY7IOUPAJC4YFNDLQVIOBYQGUWVLA"
          ", auth_users: [app] }";
    Options options = must(parse_options(text + '}'));
    options.lame_duck_grace_period_ns = 0;
    options.lame_duck_duration_ns = kNsPerMs;
    if (by_chance()) options.memory_limit = int64_t{2} << 30;
    options.on_event = [events = events_](const ConnectionEvent&) { ++*events; };
    if (!has_callout_) {
      options.authorization.users.clear();
      options.on_login = [this](const LoginAttempt& who, const LoginAnswer& answer) {
        if (who.user == "app")
          return must(answer.accept({.name = "app", .permissions = Permissions::everything()}));
        const std::scoped_lock lock(mutex_);
        logins_.push_back(answer);
        has_waiting_login_ = true;
      };
    }
#if PIPIT_TLS
    const Issued own = issue({});
    options.listeners.push_back({.host = "127.0.0.1",
                                 .port = -1,
                                 .tls = {.certificates = {{own.certificate_pem(), own.key_pem()}},
                                         .timeout_ns = 600 * kNsPerSecond}});
    certificate_ = own.certificate_pem();
#endif
    return options;
  }

  Client& client() { return *clients_.emplace_back(host_->client()); }
  void flush(Client& each) {
    host_->call([&] { return each.flush(kHostPatience); });
  }
  // Keeps the socket open, once the server has answered `request` with `expected`.
  TcpClient& talk(int port, std::string_view request, std::string_view expected) {
    TcpClient& socket = sockets_.emplace_back(dialed(port, request));
    hear(socket, expected);
    return socket;
  }
  void hear(TcpClient& socket, std::string_view expected) {
    std::string heard;
    const bool has_answer = host_->until([&] {
      socket.receive(heard, Deadline(milliseconds(0)));
      return heard.find(expected) != std::string::npos;
    });
    REQUIRE_MESSAGE(has_answer, expected, " is not in ", heard);
  }

  // Both servers have a subscription that the other one knows.
  void await_link() {
    Client& own = client();
    subscriptions_.push_back(must(own.subscribe("commands", counting())));
    peer_subscription_ = must(peer_client_->subscribe("news.>", [](const MessageView&) {}));
    REQUIRE(host_->until([this] {
      must(peer_client_->publish("commands", ""));
      return *calls_ > 0;
    }));
  }

  void subscribers() {
    Client& each = client();
    for (const char* const subject : {"news.*", "chat.a", "$PIPIT.LAST.5.chat.a",
                                      "$PIPIT.PRESENCE.chat.a", "$PIPIT.COUNT.chat.*"})
      subscriptions_.push_back(must(each.subscribe(subject, counting())));
    subscriptions_.push_back(must(each.subscribe("commands", "group", counting())));
    readers_.push_back(must(each.subscribe_sync("news.a")));
    must(each.request("news.question", "", kHostPatience, counting()));
    flush(each);
  }
  void stream_readers() {
    const JetStream js(client(), kHostPatience);
    host_->call([&] { return js.create_stream({.name = "JOBS"}); });
    for (const char* const name : {"consume", "work", "fetch"})
      host_->call([&] { return js.create_consumer("JOBS", {.name = name}); });
    host_->call([&] { return js.publish("JOBS", "job"); });
    subscriptions_.push_back(
        host_->call([&] { return js.consume("JOBS", "consume", counting()); }));
    // Its handler runs on a thread of its own, which may outlive the server.
    subscriptions_.push_back(
        host_->call([&] { return js.work("JOBS", "work", {}, [](const MessageView&) {}); }));
    subscriptions_.push_back(host_->call([&] { return js.read_ordered("JOBS", {}, counting()); }));
    must(js.fetch("JOBS", "fetch", 5, kHostPatience, counting()));
  }
  void bucket_watcher() {
    const JetStream js(client(), kHostPatience);
    const KeyValue bucket =
        host_->call([&] { return KeyValue::create_bucket(js, {.bucket = "settings"}); });
    subscriptions_.push_back(host_->call([&] { return bucket.watch({}, counting()); }));
    const ObjectStore store =
        host_->call([&] { return ObjectStore::create_store(js, {.store = "files"}); });
    must(store.put("file", std::string(300'000, 'x'), {}, counting()));
  }
  void service() {
    Client& each = client();
    const Service& made =
        services_.emplace_back(must(Service::create(each, {.name = "clock", .version = "1.0.0"})));
    must(made.add_endpoint({.name = "time"}, counting()));
    flush(each);
  }
  void mirror() {
    const JetStream js(client(), kHostPatience);
    host_->call([&] { return js.create_stream({.name = "ORIGIN", .subjects = {"news.stored"}}); });
    StreamConfig copy{.name = "COPY"};
    copy.sources.push_back({.name = "ORIGIN"});
    host_->call([&] { return js.create_stream(copy); });
  }
  // The server destroys the last owner of a client, and of a guard that uses another one.
  void owned_clients() {
    const std::shared_ptr<Client> owned = host_->client(), other = host_->client();
    const std::shared_ptr<void> guard(nullptr,
                                      [other](void*) { (void)other->publish("news.a", ""); });
    Client& owner = client();
    subscriptions_.push_back(must(owner.subscribe(
        "news.a", [owned, guard, count = counting()](const MessageView&) { count(); })));
    subscriptions_.push_back(must(owned->subscribe("news.b", counting())));
    flush(owner);
  }
  void nats_sockets() {
    talk(server().client_port(),
         kConnect +
             "SUB news.* 1\r\nSUB commands group 2\r\nSUB chat.a 3\r\n"
             "SUB $PIPIT.PRESENCE.chat.* 4\r\nSUB $PIPIT.LAST.5.chat.a 5\r\nPING\r\n"s,
         "PONG");
    talk(server().client_port(), kConnect + "PING\r\nPUB news.a 100000\r\nunfinished"s, "PONG");
  }
  void websocket() {
    TcpClient& page = talk(server().websocket_port(), upgrade_request("/", ""), "INFO");
    WsFrame frame;
    frame.payload = kConnect + "SUB chat.a 1\r\nSUB $PIPIT.PRESENCE.chat.a 2\r\nPING\r\n"s;
    page.send(frame.bytes());
    hear(page, "PONG");
  }
  void http_clients() {
    TcpClient& events = talk(server().websocket_port(), "GET /sub/slow"s + kHttpHeaders + "\r\n",
                             "text/event-stream");
    talk(server().websocket_port(),
         "POST /req/slow?timeout=1m"s + kHttpHeaders + "Content-Length: 0\r\n\r\n", "");
    hear(events, "slow");
    talk(server().websocket_port(), "GET /sub/chat.a"s + kHttpHeaders + "\r\n", "");
    talk(server().monitor_port(), "GET /varz"s + kHttpHeaders + "\r\n", "server_id");
  }
  void mqtt_devices() {
    // A persistent session with a will, and a clean one.
    for (const std::string& connect : {"\x10\x1c\0\4MQTT\4\xc4\0\0\0\1p\0\1w\0\1w\0\3app\0\2pw"s,
                                       "\x10\x16\0\4MQTT\4\xc2\0\0\0\1c\0\3app\0\2pw"s}) {
      TcpClient& device = talk(server().mqtt_port(), connect, "\x20\2\0\0"s);
      device.send("\x82\x0b\0\1\0\6news/#\1"s);  // SUBSCRIBE with QoS 1
      hear(device, "\x90\3\0\1\1"s);
      device.send("\x33\x0b\0\6news/a\0\2x\x34\x0b\0\6news/a\0\3x"s);  // with QoS 1 and 2
    }
  }
  void half_open() {
    talk(server().client_port(), "CONN", "INFO");
    talk(server().websocket_port(), "GET / HT", "");
    talk(server().monitor_port(), "GET /va", "");
    if (has_streams()) talk(server().mqtt_port(), "\x10", "");
    if (is_hub()) talk(server().leafnode_port(), "CONN", "INFO");
  }
  void waiting_login() {
    Client& callout = client();
    subscriptions_.push_back(must(callout.subscribe(
        "$SYS.REQ.USER.AUTH", [this](const MessageView&) { has_waiting_login_ = true; })));
    flush(callout);
    talk(server().client_port(), "CONNECT {\"user\":\"guest\",\"pass\":\"pw\"}\r\n", "INFO");
    REQUIRE(host_->until([this] { return has_waiting_login_.load(); }));
  }
  void tls_clients() {
#if PIPIT_TLS
    const int port = server().listener_port(0);
    TlsClient unfinished;
    unfinished.handshake();
    talk(port, "", "INFO").send(unfinished.take());
    const std::string url = "tls://app:pw@127.0.0.1:" + std::to_string(port);
    ConnectOptions options{.tls = {.enabled = true, .ca_file = certificate_}};
    options.timeout = kHostPatience;
    options.max_reconnects = 0;
    host_->beside([&] { remote_ = must(pipit::connect(url, options)); });
#endif
  }

  // The destructor finds some of this in progress.
  void begin_work() {
    Client& each = client();
    const JetStream js(each, kHostPatience);
    for (size_t left = below(20); left > 0; --left) {
      for (const char* const subject : {"news.a", "news.stored", "out.a"})
        must(each.publish(subject, "x"));
      if (has_streams()) must(js.publish("chat.a", "x", {}, counting()));
      must(peer_client_->publish("commands", "x"));
    }
  }
  void begin_ending() {
    const size_t ending = has_all_ ? 0 : below(6);
    if (ending == 1) server().lame_duck(counting());
    if (ending == 2) server().stop([] {});
    if (ending == 3) must(server().reload(host_->options));
    if (ending == 4) peer_->stop();
    if (ending == 5) clients_.clear();
    size_t turns = below(16);
    CHECK(host_->until([&turns] { return turns-- == 0; }));
  }
  // On its own thread a server in poll() mode stops first. On another one it drops its connections.
  void destroy() {
    const auto reset = [this] { host_->server.reset(); };
    if (host_->mode() != Mode::libuv && (has_all_ || by_chance()))
      std::thread(reset).join();
    else
      reset();
  }

  void check_remains() {
    const size_t calls = *calls_, events = *events_;
    host_.reset();  // runs a libuv loop to its end
    for (TcpClient& socket : sockets_) {
      std::string rest;
      const Deadline deadline(kHostPatience);
      TcpClient::Got got = TcpClient::Got::bytes;
      while (got == TcpClient::Got::bytes) got = socket.receive(rest, deadline);
      CHECK_MESSAGE(got == TcpClient::Got::closed, rest);
    }
    if (remote_) CHECK(peer_->until([this] { return remote_->closed(); }));
    for (const auto& each : clients_) {
      CHECK(each->closed());
      CHECK(each->publish("news.a", "").error().code == Errc::closed);
    }
    for (const LoginAnswer& login : logins_)
      (void)login.accept({.name = "guest", .permissions = Permissions::everything()});
    logins_.clear();
    if (by_chance()) clients_.clear();
    subscriptions_.clear();
    readers_.clear();
    services_.clear();
    clients_.clear();
    CHECK(*calls_ == calls);
    CHECK(*events_ == events);
    CHECK(calls_.use_count() == 1);
    CHECK(events_.use_count() == 1);
  }

  const Role role_;
  const bool has_all_;
  std::mt19937 random_;
  const TempDir store_, peer_store_;
  const std::shared_ptr<std::atomic<size_t>> calls_ = std::make_shared<std::atomic<size_t>>(0),
                                             events_ = std::make_shared<std::atomic<size_t>>(0);
  bool has_callout_ = false;
  std::atomic<bool> has_waiting_login_{false};
  std::mutex mutex_;  // guards logins_ while the server exists
  std::vector<LoginAnswer> logins_;
  std::string certificate_;
  std::unique_ptr<Host> peer_, host_;
  std::unique_ptr<Client> peer_client_, remote_;
  Subscription peer_subscription_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::vector<Subscription> subscriptions_;
  std::vector<SyncSubscription> readers_;
  std::vector<Service> services_;
  std::deque<TcpClient> sockets_;
};

void play_all(Mode mode) {
  for_each_seed(16, [mode](uint32_t seed) { Scene(mode, seed).play(); });
}

TEST_CASE("a server with one reactor can be destroyed in any state") {
  play_all(Mode::one_reactor);
}
TEST_CASE("a server with two reactors can be destroyed in any state") {
  play_all(Mode::two_reactors);
}
TEST_CASE("a server under poll() can be destroyed in any state") { play_all(Mode::poll); }
TEST_CASE("a server on a libuv loop can be destroyed in any state") { play_all(Mode::libuv); }

}  // namespace destroy_test
