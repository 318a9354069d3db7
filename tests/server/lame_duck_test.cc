// Proves that lame duck mode answers a client's accepted requests before it closes the client, and serves the others meanwhile.
//
// Nothing announces a client's turn. So the client publishes to the memory stream M until an Observer sees that a publish was ignored.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/jetstream.h"
#include "pipit_config.h"
#include "tests/server/shutdown_world.h"

namespace shutdown_test {
namespace {

constexpr const char* kInMemory = R"(,"storage":"memory")";

Options lame_duck_options(const TempDir& folder) {
  Options options = options_with_store(folder);
  options.lame_duck_grace_period_ns = 0;
  options.lame_duck_duration_ns = 10 * kNsPerMs;
  return options;
}

template <class Host>
void run_until(Host& host, const std::function<bool()>& holds) {
  for (const Deadline deadline(kPatience); !holds(); host.run_a_little(deadline))
    REQUIRE_FALSE(deadline.passed());
}

// An in-process client, whose turn comes after that of all sockets.
template <class Host>
class Observer {
 public:
  explicit Observer(Host& host) : host_(host), client_(host.server->connect().value()) {}

  Client& client() { return *client_; }
  // Calls `probe`, which returns when the server has read one publish to M. True: the stream has stored that.
  bool sees_stored(const std::function<void()>& probe) {
    const uint64_t before = publish();
    probe();
    return publish() == before + 2;
  }
  // Returns the number of stored probes.
  size_t await_turn(const std::function<void()>& probe) {
    size_t stored = 0;
    for (const Deadline deadline(kPatience); sees_stored(probe); ++stored)
      REQUIRE_FALSE(deadline.passed());
    return stored;
  }
  size_t await_turn(Caller<Host>& caller) {
    return await_turn([&caller] {
      caller.say("PUB M unread 0\r\n\r\n");
      caller.flush();
    });
  }

  // Returns the sequence. It sends a plain request, because its own server may have no JetStream.
  uint64_t publish(std::string_view subject = "M") {
    const auto seq = std::make_shared<std::atomic<uint64_t>>(0);
    const auto note = [seq](const Result<MessageView>& ack) {
      const std::string text(ack.ok() ? ack->payload : "");
      const size_t at = text.find("\"seq\":");
      *seq = at == text.npos ? UINT64_MAX : std::stoull(text.substr(text.find(':', at) + 1));
    };
    REQUIRE(client_->request(subject, "observed", kPatience, note).ok());
    run_until(host_, [&seq] { return *seq != 0; });
    REQUIRE(*seq != UINT64_MAX);
    return *seq;
  }

 private:
  Host& host_;
  const std::unique_ptr<Client> client_;
};

// Keeps a window of publishes in flight until the server closes the connection.
class WindowPublisher {
 public:
  WindowPublisher(int port, const std::string& user, const std::string& subject,
                  const std::string& inbox)
      : socket_(TcpClient::dial(static_cast<uint16_t>(port))),
        publish_("PUB " + subject + ' ' + inbox + " 0\r\n\r\n") {
    REQUIRE(socket_.has_value());
    socket_->send(R"(CONNECT {"verbose":false,"pass":"p","user":")" + user + "\"}\r\nSUB " + inbox +
                  " 1\r\n");
  }

  // False: the connection is closed.
  bool proceed() {
    constexpr size_t kWindow = 20;
    const Deadline at_once(std::chrono::milliseconds(0));
    if (socket_->receive(heard_, at_once) == TcpClient::Got::closed) return false;
    for (const size_t limit = acknowledged() + kWindow; sent_ < limit; ++sent_)
      socket_->send(publish_);
    return true;
  }
  size_t acknowledged() const { return count_of(heard_, "\"seq\":"); }

 private:
  std::optional<TcpClient> socket_;
  std::string publish_, heard_;
  size_t sent_ = 0;
};

}  // namespace

TEST_CASE_TEMPLATE("lame duck mode acknowledges what it stores, and ignores later requests", Host,
                   ThreeReactors, UvHost, PollHost) {
  const TempDir folder;
  {
    Host host(lame_duck_options(folder));
    Observer observer(host);
    Caller client(host);
    client.create_stream("M", kInMemory);
    client.create_stream("S");
    client.create_queue("IDLE");
    client.create_queue("JOBS");
    client.ask("JOBS", "job");
    client.expect("\"seq\":1");
    client.api("CONSUMER.MSG.NEXT.JOBS.C", "1");
    client.expect("job\r\n");
    client.wait_in_pull();

    const HeldDisk disk;
    for (int i = 0; i < 20; ++i) client.ask("S");
    client.flush();
    host.server->lame_duck(nullptr);
    observer.await_turn(client);
    client.ask("S");
    client.api("STREAM.DELETE.S");
    client.api("DIRECT.GET.JOBS", R"({"seq":1})");
    // These messages have no reply subject, so the client would not retry them. The server must apply them.
    client.say("PUB $JS.ACK.JOBS.C.1.1.1.0.1 0\r\n\r\nPUB JOBS 0\r\n\r\nPUB r 4\r\nread\r\n");
    client.expect("read\r\n");
    HeldDisk::release();
    const std::string replies = client.rest();
    CHECK(count_of(replies, R"({"stream":"S",)") == 20);
    CHECK_MESSAGE(count_of(replies, "MSG ") == 20, replies);
  }
  expect_after_restart(folder, "STREAM.INFO.S", "\"messages\":20,");
  expect_after_restart(
      folder, "CONSUMER.INFO.JOBS.C",
      R"("num_ack_pending":0,"num_redelivered":0,"num_waiting":0,"num_pending":1)");
}

TEST_CASE("lame duck mode answers an accepted request that waits for the disk") {
  const TempDir folder;
  ThreeReactors host(lame_duck_options(folder));
  Observer observer(host);
  Caller client(host);
  client.create_stream("M", kInMemory);
  client.create_stream("S");
  const HeldDisk disk;
  std::string answer;
  SUBCASE("a request of the API") {
    client.ask_for_consumer("S");
    answer = "consumer_create_response";
  }
  SUBCASE("a direct get of an uncommitted message") {
    client.say("PUB S 5\r\nfresh\r\n");
    client.api("DIRECT.GET.S", R"({"last_by_subj":"S"})");
    answer = "fresh\r\n";
  }
  client.flush();
  host.server->lame_duck(nullptr);
  observer.await_turn(client);
  HeldDisk::release();
  CHECK(count_of(client.rest(), answer) == 1);
}

TEST_CASE("lame duck mode serves a client normally until its own turn") {
  const TempDir folder;
  Options options = lame_duck_options(folder);
  options.lame_duck_duration_ns = 3600 * kNsPerSecond;  // one client at a time
  PollHost host(options);
  Observer observer(host);
  std::array<Caller<PollHost>, 2> clients{Caller(host), Caller(host)};
  clients[0].create_stream("M", kInMemory);
  clients[0].create_stream("S");
  clients[0].create_stream("JOBS", kInMemory);
  clients[0].ask_for_consumer("JOBS");
  for (auto& each : clients) each.expect("\"num_pending\"");
  const HeldDisk disk;
  for (auto& each : clients) {
    each.ask("S");
    each.api("CONSUMER.MSG.NEXT.JOBS.C", "1");
    each.flush();
  }
  host.server->lame_duck(nullptr);
  size_t probes = 0;
  observer.await_turn([&] {
    auto& probed = clients.at(probes++ % 2);
    probed.say("PUB M unread 0\r\n\r\n");
    probed.flush();
  });
  auto &first = clients.at((probes - 1) % 2), &other = clients.at(probes % 2);
  other.ask("M");
  other.expect(R"({"stream":"M",)");
  other.ask("S");
  other.flush();
  HeldDisk::release();
  CHECK(count_of(first.rest(), "409") == 0);
  // Its pull is still waiting. Both clients subscribe to the replies, so the other pull may get the job, too.
  other.api("CONSUMER.INFO.JOBS.C");
  other.expect("\"num_waiting\":2");
  other.ask("JOBS", "job");
  other.expect("job\r\n");
  host.server->stop();
  expect_after_restart(folder, "STREAM.INFO.S", "\"messages\":3,");
}

TEST_CASE("lame duck mode does not wait for pulls, core requests or event streams") {
  const TempDir folder;
  Options options = lame_duck_options(folder);
#if PIPIT_HTTP
  options.websocket.port = -1;
  options.websocket.no_tls = options.websocket.http_api = true;
#endif
  std::atomic<bool> is_empty{false};
  ThreeReactors host(options);
  Caller client(host);
  client.create_queue("IDLE");
  client.say("SUB silent 2\r\n");
  client.ask("silent");
  client.wait_in_pull();
#if PIPIT_HTTP
  Talk events(host.server->websocket_port());
  events.say("GET /sub/news HTTP/1.1\r\nHost: localhost\r\n\r\n");
  REQUIRE(events.hears(host, "text/event-stream"));
#endif
  const Deadline bound_of_stop(std::chrono::seconds(2));
  host.server->lame_duck([&is_empty] { is_empty = true; });
  CHECK(count_of(client.rest(), "MSG ") == 0);
  CHECK_FALSE(bound_of_stop.passed());
  run_until(host, [&is_empty] { return is_empty.load(); });
}

TEST_CASE("lame duck mode ends although the disk hangs, and a stop may interrupt its wait") {
  const TempDir folder;
  ThreeReactors host(lame_duck_options(folder));
  Observer observer(host);
  Caller client(host);
  client.create_stream("M", kInMemory);
  client.create_stream("S");
  const HeldDisk disk;
  client.ask("S");
  client.flush();
  host.server->lame_duck(nullptr);
  observer.await_turn(client);
  SUBCASE("the disk hangs") { CHECK(count_of(client.rest(), "MSG ") == 0); }
  SUBCASE("a stop") {
    host.server->stop([] {});
    client.ask("S");
    client.flush();
    HeldDisk::release();
    CHECK(count_of(client.rest(), "MSG ") == 1);
    host.server->stop();
    expect_after_restart(folder, "STREAM.INFO.S", "\"messages\":1,");
  }
}

TEST_CASE("lame duck mode acknowledges all that busy clients store, also through an import") {
  const TempDir folder;
  Options options = parse_options(R"(
    accounts {
      A { jetstream: enabled, users: [{user: a, password: p}], exports: [{service: S2}] }
      B { users: [{user: b, password: p}], imports: [{service: {account: A, subject: S2}}] }
    }
    no_auth_user: a, listen: "127.0.0.1:-1")")
                        .value();
  options.jetstream = options_with_store(folder).jetstream;
  options.lame_duck_grace_period_ns = 0;
  options.lame_duck_duration_ns = 100 * kNsPerMs;
  std::array<size_t, 3> acknowledged{};
  {
    ThreeReactors host(options);
    Caller admin(host);
    for (const char* const name : {"S0", "S1", "S2"}) admin.create_stream(name);
    constexpr size_t kPublishers = 12;
    std::vector<WindowPublisher> publishers;
    publishers.reserve(kPublishers);
    for (size_t n = 0; n < kPublishers; ++n)
      publishers.emplace_back(host.server->client_port(), n % 3 == 2 ? "b" : "a",
                              "S" + std::to_string(n % 3), "inbox" + std::to_string(n));
    const auto count_open = [&publishers] {
      return std::ranges::count_if(publishers, &WindowPublisher::proceed);
    };
    const auto is_busy = [](const WindowPublisher& each) { return each.acknowledged() > 0; };
    run_until(host, [&] { return count_open() > 0 && std::ranges::all_of(publishers, is_busy); });
    host.server->lame_duck(nullptr);
    run_until(host, [&] { return count_open() == 0; });
    for (size_t n = 0; n < publishers.size(); ++n)
      acknowledged.at(n % 3) += publishers[n].acknowledged();
  }
  ThreadsHost host(options);
  Caller admin(host);
  for (size_t n = 0; n < acknowledged.size(); ++n) {
    admin.api("STREAM.INFO.S" + std::to_string(n));
    admin.expect("\"messages\":" + std::to_string(acknowledged.at(n)) + ',');
  }
}

TEST_CASE("lame duck mode acknowledges the publishes of an in-process client, and keeps links") {
  // Their callbacks need several turns, and fit into the 2 seconds even on a busy machine.
  constexpr int kCount = 500;
  const TempDir folder;
  std::atomic<int> acknowledged{0};
  std::atomic<bool> is_empty{false};
  Options of_hub = lame_duck_options(folder);
  of_hub.leafnodes.host = "127.0.0.1";
  of_hub.leafnodes.port = -1;
  ThreeReactors hub(of_hub);
  Options of_leaf = local_options();
  of_leaf.leafnodes.remotes = {
      {.urls = {"nats://127.0.0.1:" + std::to_string(hub.server->leafnode_port())}}};
  ThreeReactors leaf(of_leaf);
  const auto program = hub.server->connect().value();
  const JetStream js(*program, kPatience);
  REQUIRE(js.create_stream({.name = "S"}).ok());
  REQUIRE(js.create_stream({.name = "M", .storage = StorageType::memory}).ok());
  Observer observer(leaf);
  run_until(leaf, [&] { return observer.client().request("M", "", kPatience).ok(); });

  const HeldDisk disk;
  const auto count = [&](const Result<PubAck>& ack) { acknowledged += ack.ok() ? 1 : 0; };
  for (int i = 0; i < kCount; ++i) REQUIRE(js.publish("S", "x", {}, count).ok());
  hub.server->lame_duck([&is_empty] { is_empty = true; });
  observer.await_turn([&] {
    REQUIRE(program->publish("M", "", "unread").ok());
    REQUIRE(program->flush(kPatience).ok());
  });
  HeldDisk::release();
  run_until(hub, [&is_empty] { return is_empty.load(); });
  CHECK(acknowledged == kCount);
  CHECK(program->closed());
  CHECK(observer.publish("S") == kCount + 1);
}

#if PIPIT_MQTT
TEST_CASE("lame duck mode sends the PUBACK or PUBCOMP of what it stores, and ignores the rest") {
  const TempDir folder;
  {
    Options options = lame_duck_options(folder);
    options.server_name = "server";
    options.mqtt.host = "127.0.0.1";
    options.mqtt.port = -1;
    ThreeReactors host(options);
    Observer observer(host);
    const JetStream js(observer.client(), kPatience);
    REQUIRE(js.create_stream({.name = "S"}).ok());
    REQUIRE(js.create_stream({.name = "M", .storage = StorageType::memory}).ok());
    SyncSubscription published = observer.client().subscribe_sync("S").value();
    Talk device(host.server->mqtt_port());
    device.say("\x10\x0d\0\4MQTT\4\2\0\0\0\1d"s);  // CONNECT with a clean session
    REQUIRE(device.hears(host, "\x20\2\0\0"s));
    std::string first, answer;
    SUBCASE("QoS 1") {
      first = "\x33\6\0\1S\0\1x"s;  // retained
      answer = "\x40\2\0\1"s;
    }
    SUBCASE("QoS 2") {
      device.say("\x35\6\0\1S\0\1x"s);  // retained
      REQUIRE(device.hears(host, "\x50\2\0\1"s));
      first = "\x62\2\0\1"s;  // PUBREL
      answer = "\x70\2\0\1"s;
    }
    const HeldDisk disk;
    device.say(first);
    REQUIRE(published.next(kPatience).ok());
    host.server->lame_duck(nullptr);
    // The answers of these are not examined, because some may arrive before a PINGRESP.
    uint16_t packet_id = 0x100;
    observer.await_turn([&] {
      ++packet_id;
      device.say("\x32\6\0\1M"s + static_cast<char>(packet_id >> 8) + static_cast<char>(packet_id) +
                 'x');
      ping(host, device);
    });
    device.say("\x33\6\0\1S\0\2x\x35\6\0\1S\0\3x"s);  // with QoS 1 and 2
    ping(host, device);
    HeldDisk::release();
    REQUIRE(device.sees_the_end(host));
    CHECK(count_of(device.heard(), answer) == 1);
    CHECK(count_of(device.heard(), "\x40\2\0\2"s) + count_of(device.heard(), "\x50\2\0\3"s) == 0);
  }
  expect_after_restart(folder, "STREAM.INFO.S", "\"messages\":1,");
}
#endif

}  // namespace shutdown_test
