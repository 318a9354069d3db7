// Proves what a client over a socket does when its server goes away, falls silent or breaks the protocol. The tests
// play the server themselves.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <coroutine>
#include <future>
#include <set>
#include <string>
#include <vector>

#include "pipit/await.h"
#include "pipit_config.h"
#include "server/client/remote/server_pool.h"
#include "server/client/wire_text.h"
#include "tests/server/connect_world.h"

namespace reconnect_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

// The client is destroyed while the server is still there, and must not wait for its PONG.
struct Scripted : Observed {
  ~Scripted() {
    server.hang_up();
    client.reset();
  }
  void connect() { Observed::connect(server); }
  void lose() {
    server.hang_up();
    REQUIRE(statuses.next().state == State::reconnecting);
  }
  ScriptedServer server;
};

TEST_CASE("reconnect: subscriptions come first, then the kept messages, up to their limit") {
  Scripted client;
  client.options.name = "tester";
  client.options.reconnect_buffer = 100;
  client.take(client.attempt(
      client.server.url(), [&] { CHECK(contains(client.server.greet(), R"("name":"tester")")); }));
  Subscription limited = client.subscribe("limited", "queue");
  limited.close_after(5);
  client.server.until("UNSUB 1 5\r\n");
  client.server.say("MSG limited 1 1\r\na\r\nMSG limited 1 reply 1\r\nb\r\n");
  client.server.sync();
  client.lose();
  const std::string payload(40, 'x');
  REQUIRE(client->publish("kept", payload).ok());
  REQUIRE(client->publish("kept", payload).ok());
  const auto refused = client->publish("kept", payload);
  REQUIRE(code_in(refused) == Errc::slow_consumer);
  CHECK(contains(refused.error().text, "reconnect_buffer"));
  CHECK(code_in(client->request("kept", payload, kPatience)) == Errc::slow_consumer);
  CHECK(code_in(client->flush(1ms)) == Errc::timeout);
  Record<Errc> flushed;
  REQUIRE(
      client->flush(kPatience, [&](const Result<void>& result) { flushed.add(code_in(result)); })
          .ok());

  client.server.greet();
  const std::string kept = "PUB kept 40\r\n" + payload + "\r\n";
  CHECK(client.server.until("PING\r\n") == "SUB limited queue 1\r\nUNSUB 1 3\r\n" + kept + kept);
  client.server.say("PONG\r\nPONG\r\n");
  CHECK(flushed.next() == Errc::ok);
  CHECK(client.statuses.next().reconnects == 1);
  CHECK(client->publish("again", std::string(1000, 'x')).ok());
}

TEST_CASE("reconnect: a flush fails with its connection, a drain ends, and a request times out") {
  Scripted client;
  client.options.reconnect_buffer = 0;
  client.connect();
  Subscription news = client.subscribe("news");
  Record<Errc> drained, asked;
  REQUIRE(
      client->request("ask", "", 50ms, [&](const auto& reply) { asked.add(code_in(reply)); }).ok());
  REQUIRE(news.drain(kPatience, [&](const Result<void>& result) { drained.add(code_in(result)); })
              .ok());
  client.server.until("UNSUB 1\r\nPING\r\n");
  auto flushed = std::async(std::launch::async, [&] { return client->flush(kPatience); });
  client.server.until("PING\r\n");
  client.server.say("MSG news 1 4\r\nlast\r\n");
  CHECK(client.messages.next() == "last");
  CHECK(drained.all().empty());
  client.lose();
  CHECK(code_in(flushed.get()) == Errc::io);
  CHECK(drained.next() == Errc::ok);
  CHECK(asked.next() == Errc::timeout);
  CHECK(code_in(client->publish("nothing.kept", "")) == Errc::slow_consumer);
}

TEST_CASE("reconnect: a silent server is left, and the client's PINGs show it") {
  Scripted client;
  client.options.ping_interval = 10ms;
  client.connect();
  const ClientStatus status = client.statuses.next();
  CHECK(status.state == State::reconnecting);
  CHECK(status.last_error.code == Errc::timeout);
  for (int i = 0; i < 2; ++i) CHECK(client.server.until("PING\r\n").empty());
  client.server.greet();
  CHECK(client.statuses.next().state == State::connected);
}

TEST_CASE("reconnect: an announced server is used with the credentials of the first") {
  const ConfiguredServer announced("authorization { token: sesame }");
  Scripted client;
  bool& ignores = client.options.ignore_discovered_servers;
  SUBCASE("by default") {}
  SUBCASE("unless that is turned off") { ignores = true; }
  client.take(client.attempt(loopback_url(client.server.port(), "nats://sesame@"),
                             [&] { client.server.greet(); }));
  client.server.say(R"(INFO {"connect_urls":["not valid:x",")" + announced.url("") + "\"]}\r\n");
  client.server.sync();
  CHECK(client->status().urls.size() == (ignores ? 1 : 2));
  client.lose();
  if (ignores) client.server.greet();
  CHECK(client.statuses.next().url == (ignores ? client.server.url() : announced.url()));
}

TEST_CASE("reconnect: the client gives up after max_reconnects, and ends its requests") {
  Scripted client;
  client.options.max_reconnects = 2;
  client.connect();
  Record<Errc> asked;
  REQUIRE(
      client->request("ask", "", 1h, [&](const auto& reply) { asked.add(code_in(reply)); }).ok());
  client.lose();
  for (int i = 0; i < 2; ++i) {
    client.server.accept();
    client.server.hang_up();
    CHECK(contains(client.errors.next().text, client.server.url()));
  }
  CHECK(client.statuses.next().state == State::closed);
  CHECK(asked.next() == Errc::closed);
  const auto late = client->publish("late", "");
  REQUIRE(code_in(late) == Errc::closed);
  CHECK(contains(late.error().text, "has closed the connection"));
}

TEST_CASE("reconnect: the client gives up when its login is refused twice") {
  Scripted client;
  client.options.max_reconnects = -1;
  client.connect();
  client.server.say("-ERR 'User Authentication Expired'\r\n");
  CHECK(client.errors.next().code == Errc::denied);
  client.lose();
  CHECK(client->status().last_error.text == "User Authentication Expired");
  for (int i = 0; i < 2; ++i) client.server.greet("", "-ERR 'Authorization Violation'\r\n");
  const ClientStatus status = client.statuses.next();
  CHECK(status.state == State::closed);
  CHECK(status.last_error.code == Errc::denied);
}

TEST_CASE("reconnect: retry_on_failed_connect gives a client before there is a server") {
  Scripted client;
  const auto turn_away = [&] {
    client.server.accept();
    client.server.hang_up();
  };
  CHECK(code_in(client.attempt(client.server.url(), turn_away)) == Errc::io);
  client.options.retry_on_failed_connect = true;
  client.take(client.attempt(client.server.url(), turn_away));
  CHECK(client->status().state == State::reconnecting);
  const Subscription early = client.subscribe("early");
  REQUIRE(client->publish("early", "x").ok());
  client.server.greet();
  CHECK(client.server.until("x\r\n") == "SUB early 1\r\nPUB early 1\r\n");
  CHECK(client.statuses.next().reconnects == 0);
}

TEST_CASE("reconnect: a server that says nothing, or does not answer the login, is Errc::timeout") {
  Scripted client;
  client.options.timeout = 100ms;
  CHECK(code_in(client.attempt(client.server.url(), [&] { client.server.accept(); })) ==
        Errc::timeout);
  CHECK(code_in(client.attempt(client.server.url(), [&] {
          client.server.accept();
          client.server.say("INFO {}\r\n");
        })) == Errc::timeout);
}

TEST_CASE("reconnect: bytes that are no NATS end the connection with an error") {
  Scripted client;
  for (const char* greeting :
       {"HTTP/1.1 400 Bad Request\r\n", "INFO [\r\n", "INFO {}\r\nMSG a 1 0\r\n\r\n"})
    CHECK(code_in(client.attempt(client.server.url(), [&] {
            client.server.accept();
            client.server.say(greeting);
          })) == Errc::io);
  client.connect();
  const Subscription news = client.subscribe("news");
  // These are odd, and harmless.
  client.server.say(
      "+OK\r\nPONG\r\nMSG news 77 0\r\n\r\nMSG news x 0\r\n\r\nHMSG news 1 2 "
      "4\r\n??ok\r\n-ERR\r\n");
  CHECK(client.messages.next() == "ok");
  for (const std::string& broken : std::vector<std::string>{
           "WHAT\r\n", "MSG news 1\r\n", "MSG news 1 -1\r\n", "MSG news 1 1\r\ntoo long\r\n",
           "HMSG news 1 5 4\r\n", "MSG news 1 a b 0\r\n\r\n", "MSG news 1 999999999\r\n",
           "INFO nothing\r\n", "LS+ news\r\n", std::string(300'000, 'x')}) {
    CAPTURE(broken.substr(0, 40));
    client.server.say(broken);
    const ClientStatus status = client.statuses.next();
    CHECK(status.state == State::reconnecting);
    CHECK(contains(status.last_error.text, contains(broken, "999") ? "larger" : "protocol"));
    client.server.greet();
    CHECK(client.statuses.next().state == State::connected);
  }
  CHECK(client.messages.all().size() == 1);
}

TEST_CASE(
    "reconnect: messages for slow callbacks are dropped beyond max_pending, and reported once") {
  Scripted client;
  client.options.max_pending = 2000;
  client.connect();
  const Subscription news = client.subscribe("news");
  client.server.until("SUB news 1\r\n");
  std::string burst;  // one segment, so it is read at once
  for (int i = 0; i < 100; ++i) burst += "MSG news 1 100\r\n" + std::string(100, 'x') + "\r\n";
  client.server.say(burst);
  CHECK(client.errors.next().code == Errc::slow_consumer);
  REQUIRE(
      client->flush(kPatience, [&](const Result<void>&) { client.statuses.add(client->status()); })
          .ok());
  client.server.until("PING\r\n");
  client.server.say("PONG\r\n");
  const uint64_t dropped = client.statuses.next().dropped;
  CHECK(dropped >= 80);
  CHECK(dropped + client.messages.all().size() == 100);
  CHECK(client.errors.all().size() == 1);
}

TEST_CASE(
    "reconnect: a server that does not read gets a bounded backlog, and the next one whole "
    "messages") {
  Scripted client;
  client.options.max_pending = 300'000;
  client.connect();
  const std::string payload(10'000, 'x');
  const auto ask = [&] { return client->request("full", payload, 50ms, [](const auto&) {}); };
  int sent = 0;
  while (sent < 10'000 && ask().ok()) ++sent;
  CHECK(sent < 10'000);
  client.lose();
  client.server.greet();
  REQUIRE(client.statuses.next().state == State::connected);
  REQUIRE(client->publish("end", "").ok());
  client.server.until(".* 1\r\n");
  const std::string kept = client.server.until("PUB end");
  CHECK(kept.size() < 400'000);
  CHECK((kept.empty() || kept.starts_with("PUB full ")));
}

TEST_CASE("reconnect: close() waits for the server's PONG, but not for ever") {
  Scripted client;
  client.options.timeout = 1s;
  client.connect();
  REQUIRE(client->publish("last", "").ok());
  client->close();
  CHECK(client.server.until("PING\r\n") == "PUB last 0\r\n\r\n");
}

TEST_CASE("reconnect: a connect that nobody awaits any more stops dialing") {
  ScriptedServer server;
  {
    auto connecting = pipit::connect_to(server.url(), {.timeout = 1h});
    REQUIRE(connecting.await_suspend(std::noop_coroutine()));
    server.accept();
  }
  CHECK(server.has_ended());
}

#if PIPIT_JETSTREAM
TEST_CASE("reconnect: close() removes the chunks of a put that it interrupts") {
  const TempDir folder;
  const ConfiguredServer server("jetstream { store_dir: \"" + folder.path().string() + "\" }");
  Observed writer, owner;
  writer.connect(server.url());
  owner.connect(server.url());
  JetStream writing(*writer.client, kPatience), js(*owner.client, kPatience);
  auto store = ObjectStore::create_store(writing, {.store = "files"});
  REQUIRE(store.ok());
  int reads = 0;
  const auto source = [&](std::span<char> room) -> Result<size_t> {
    if (++reads == 100) {
      writer->close();
      writer.messages.add("closed");
    }
    return room.size();
  };
  REQUIRE(store->put_from("endless", source, {.chunk_size = 1000}, [](const auto&) {}).ok());
  CHECK(writer.messages.next() == "closed");
  writer->close();
  const auto stored = [&] { return js.stream("OBJ_files").value(); };
  for (const Deadline deadline(kPatience); stored().messages > 0 && !deadline.passed();) {
  }
  CHECK(stored().last_seq > 0);
  CHECK(stored().messages == 0);
}

TEST_CASE("reconnect: jobs that arrive for a closed consumer or client are given back") {
  Scripted client;
  client.connect();
  JetStream js(*client.client);
  auto jobs =
      js.consume("JOBS", "workers", [&](const MessageView&) { client.messages.add("seen"); });
  REQUIRE(jobs.ok());
  client.server.until("$JS.API.CONSUMER.MSG.NEXT.JOBS.workers");
  SUBCASE("the consumer first") { jobs.value().close(); }
  SUBCASE("only the client") {}
  auto closed = std::async(std::launch::async, [&] { client->close(); });
  client.server.until("UNSUB 1\r\nPING\r\n");
  client.server.say("MSG job 1 $JS.ACK.JOBS.workers.1.1.1.1.0 0\r\n\r\nPONG\r\n");
  client.server.until("PUB $JS.ACK.JOBS.workers.1.1.1.1.0 ");
  CHECK(contains(client.server.until("PING\r\n"), "-NAK"));
  client.server.say("PONG\r\n");
  closed.get();
  CHECK(client.messages.all().empty());
}
#endif

std::vector<LeafUrl> servers(size_t count) {
  std::vector<LeafUrl> urls;
  for (size_t i = 1; i <= count; ++i)
    urls.push_back(*parse_leaf_url("server:" + std::to_string(i)));
  return urls;
}

TEST_CASE("reconnect: pauses lie between rounds, grow, and are jittered") {
  constexpr int64_t kMs = 1'000'000;
  const ConnectOptions options{.randomize = false, .max_reconnects = 8};
  ServerPool pool(servers(2), options, Random(1));
  pool.on_connected(false);
  CHECK(pool.on_lost(0) == 0);
  std::set<int64_t> jitters;
  for (const int64_t least_ms : {125, 250, 500, 1000, 2000, 2000, 2000}) {
    CHECK(pool.current().port == 2);
    CHECK(pool.on_failed(false) == 0);
    const int64_t jitter = pool.on_failed(false).value() - least_ms * kMs;
    CHECK((jitter >= 0 && jitter <= 100 * kMs));
    jitters.insert(jitter);
  }
  CHECK(jitters.size() == 7);
  CHECK(pool.on_failed(false) == 0);
  CHECK_FALSE(pool.on_failed(false).has_value());

  // A connection that ends soon does not reset them, and one with TLS is never followed by one without.
  pool.on_connected(true);
  CHECK(pool.on_lost(kMs) >= 2000 * kMs);
  CHECK(pool.current().secure);
  pool.on_connected(true);
  CHECK(pool.on_lost(60'000 * kMs) == 0);
}

TEST_CASE("reconnect: after a server has asked for TLS, a WebSocket needs it, too") {
  const ConnectOptions options{.randomize = false};
  ServerPool pool({*parse_leaf_url("a:1"), *parse_leaf_url("ws://b:2")}, options);
  pool.on_connected(true);
  CHECK(pool.shown() == std::vector<std::string>{"tls://a:1", "wss://b:2"});
}

TEST_CASE("reconnect: servers are tried in a random order, and announced ones are forgotten") {
  const ConnectOptions options;
  std::set<int> firsts;
  for (uint64_t seed = 1; seed <= 30; ++seed)
    firsts.insert(ServerPool(servers(3), options, Random(seed)).current().port);
  CHECK(firsts.size() == 3);
  ServerPool pool(servers(1), options);
  pool.on_announced({"server:1", "a:2", "b:3"});
  CHECK(pool.shown().size() == 3);
  pool.on_announced({"b:3"});
  CHECK(pool.shown() == std::vector<std::string>{"nats://server:1", "nats://b:3"});
}

TEST_CASE("reconnect: of a text that was cut at any byte, the untouched publishes are kept") {
  const std::vector<std::string> operations{"PUB a 5\r\nPUB b\r\n",
                                            "HPUB b r 12 13\r\nNATS/1.0\r\n\r\nx\r\n", "PING\r\n",
                                            "PUB c 0\r\n\r\n"};
  for (size_t cut = 0; cut <= 64; ++cut) {
    WireText text{net::SlabSource()};
    text.add_publish({.subject = "a", .bytes = "PUB b"});
    text.add_publish({.subject = "b", .reply = "r", .headers = "NATS/1.0\r\n\r\n", .bytes = "x"});
    text.add_control("PING\r\n");
    text.add_publish({.subject = "c"});
    text.pop(std::min(cut, text.size()));
    text.keep_publishes();
    std::string expected, kept;
    size_t at = 0;
    for (const std::string& operation : operations) {
      if (at >= cut && operation != "PING\r\n") expected += operation;
      at += operation.size();
    }
    std::vector<iovec> room(4);
    for (const iovec& part : text.front(room, SIZE_MAX))
      kept.append(static_cast<const char*>(part.iov_base), part.iov_len);
    CHECK(kept == expected);
    CHECK(text.publish_bytes() == expected.size());
  }
}

}  // namespace reconnect_test
