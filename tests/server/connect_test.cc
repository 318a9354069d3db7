// Proves that pipit::connect() reaches a server by each scheme and login, and goes on with another one. All cases run
// against a Pipit and against the genuine server.
#include <doctest/doctest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <coroutine>
#include <exception>
#include <string>
#include <thread>
#include <vector>

#include "pipit/await.h"
#include "pipit_config.h"
#include "protocol/base64.h"
#include "server/crypto/nkey.h"
#include "tests/server/connect_world.h"
#include "tests/support/temp_dir.h"
#if PIPIT_TLS
#include "tests/support/tls_client.h"
#endif

namespace connect_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

Errc attempt(const std::string& urls, ConnectOptions options = {}) {
  options.timeout = kPatience;
  return code_in(pipit::connect(urls, options));
}

const std::string kLarge(700'000, 'x');

TEST_CASE("over a socket: messages, headers, requests and the status") {
  const ConfiguredServer server("server_name: one, max_payload: 800000");
  Observed client;
  client.connect(" " + server.url("") + " ,");
  const ClientStatus status = client->status();
  CHECK(status.state == State::connected);
  CHECK(status.url == server.url());
  CHECK(status.server_name == "one");
  CHECK(status.server_version.starts_with("2."));
  CHECK(status.max_payload == 800'000);
  CHECK(client->id() > 0);
  client.hears_itself("");
  client.hears_itself(kLarge);
  CHECK(code_in(client->publish("large", std::string(800'001, 'x'))) == Errc::exhausted);
  CHECK(code_in(client->publish("two words", "")) == Errc::invalid_argument);

  const auto answers = client->subscribe("ask", [&](const MessageView& message) {
    CHECK(code_in(client->flush(1s)) == Errc::invalid_argument);
    CHECK(code_in(pipit::connect(server.url())) == Errc::invalid_argument);
    CHECK(client
              ->respond(message, std::string(message.header("Key").value_or("")) +
                                     std::string(message.payload))
              .ok());
  });
  Headers headers;
  REQUIRE(headers.add("Key", "value").ok());
  const auto reply = client->request("ask", headers, Payload::copy("+body"), kPatience);
  REQUIRE(reply.ok());
  CHECK(reply.value()->payload == "value+body");
  CHECK(code_in(client->request("nobody", "", kPatience)) == Errc::no_responders);
  const Subscription silent = client.subscribe("silent");
  CHECK(code_in(client->request("silent", "", 10ms)) == Errc::timeout);

  client->close();
  CHECK(client->status().state == State::closed);
  CHECK(code_in(client->publish("late", "")) == Errc::closed);
  CHECK(client.statuses.all().empty());
  CHECK(client.errors.all().empty());
}

TEST_CASE("over a socket: a server without headers, and a client without echo") {
  const ConfiguredServer server("no_header_support: true");
  Observed client, other;
  client.options.echo = false;
  client.connect(server.url());
  other.connect(server.url());
  const Subscription news = client.subscribe("news");
  Headers headers;
  REQUIRE(headers.add("Key", "value").ok());
  CHECK(code_in(client->publish("news", headers, "")) == Errc::invalid_argument);
  REQUIRE(client->publish("news", "own").ok());
  REQUIRE(client->flush(kPatience).ok());
  REQUIRE(other->publish("news", "other").ok());
  CHECK(client.messages.next() == "other");
}

TEST_CASE("over a socket: the calls of each thread keep their order, and close() sends them all") {
  constexpr int kThreads = 3, kEach = 3000;
  const ConfiguredServer server;
  Observed reader, writer;
  reader.connect(server.url());
  writer.connect(server.url());
  std::vector<int> next(kThreads);
  int wrong = 0, total = 0;
  const auto counts = reader->subscribe("count.*", [&](const MessageView& message) {
    if (std::stoi(std::string(message.payload)) !=
        next[static_cast<size_t>(message.subject.back() - '0')]++)
      ++wrong;
    if (++total == kThreads * kEach) reader.messages.add("all");
  });
  REQUIRE(reader->flush(kPatience).ok());
  std::vector<std::thread> threads;
  for (int i = 0; i < kThreads; ++i)
    threads.emplace_back([&, subject = "count." + std::to_string(i)] {
      for (int n = 0; n < kEach; ++n) {
        const std::string payload = std::to_string(n) + std::string(200, ' ');
        const auto sent = n % 7 == 0
                              ? writer->request(subject, payload, kPatience, [](const auto&) {})
                              : writer->publish(subject, payload);
        if (!sent.ok()) FAIL_CHECK(sent.error().text);
      }
    });
  for (std::thread& thread : threads) thread.join();
  writer->close();
  CHECK(reader.messages.next() == "all");
  CHECK(wrong == 0);
}

TEST_CASE("over a socket: a callback destroys its client, whose last message is still sent") {
  const ConfiguredServer server;
  Observed reader, leaving;
  reader.connect(server.url());
  leaving.connect(server.url());
  const Subscription words = reader.subscribe("last");
  const auto told = leaving->subscribe("leave", [&](const MessageView&) {
    CHECK(leaving->publish("last", "bye").ok());
    leaving.client.reset();
    reader.messages.add("destroyed");
  });
  REQUIRE(leaving->flush(kPatience).ok());
  REQUIRE(reader->publish("leave", "").ok());
  CHECK(reader.messages.next() == "destroyed");
  CHECK(reader.messages.next() == "bye");
}

TEST_CASE("over a socket: a child of fork() destroys its copy of a client whose callback runs") {
  const ConfiguredServer server;
  Observed client;
  client.connect(server.url());
  Record<bool> forked;
  auto busy = client->subscribe("busy", [&](const MessageView&) {
    client.messages.add("running");
    forked.next();
  });
  REQUIRE(client->publish("busy", "").ok());
  CHECK(client.messages.next() == "running");
  const pid_t child = fork();
  if (child == 0) {
    alarm(static_cast<unsigned>(kPatience.count()));
    busy->close();
    client.client.reset();
    _exit(0);
  }
  forked.add(true);
  int status = -1;
  REQUIRE(waitpid(child, &status, 0) == child);
  CHECK(status == 0);
  client.hears_itself();
  CHECK(client.statuses.all().empty());
}

void drains_all(Client& worker, Observed& reader) {
  const Subscription results = reader.subscribe("done");
  REQUIRE(reader->flush(kPatience).ok());
  const auto jobs = worker.subscribe(
      "job", [&](const MessageView& job) { CHECK(worker.publish("done", job.payload).ok()); });
  for (int i = 0; i < 100; ++i) REQUIRE(worker.publish("job", std::to_string(i)).ok());
  CHECK(worker.drain(kPatience).ok());
  CHECK(worker.closed());
  for (int i = 0; i < 100; ++i) CHECK(reader.messages.next() == std::to_string(i));
  CHECK(code_in(worker.drain(kPatience)) == Errc::closed);
}

TEST_CASE("over a socket and in the process: Client::drain() finishes the work, and closes") {
  const ConfiguredServer server;
  Observed worker, reader, idle;
  worker.connect(server.url());
  reader.connect(server.url());
  drains_all(*worker.client, reader);

  idle.connect(server.url());
  REQUIRE(idle->drain(kPatience,
                      [&](const Result<void>& drained) {
                        idle.messages.add(drained.ok() && idle->closed() ? "closed" : "open");
                      })
              .ok());
  CHECK(idle.messages.next() == "closed");

  const auto own = started(local_options());
  Observed inside;
  inside.take(own->connect());
  CHECK(inside->status().state == State::connected);
  drains_all(*own->connect().value(), inside);
}

TEST_CASE("over a socket: options and URLs that cannot work are refused at once") {
  const ScriptedServer unused;
  for (const char* urls :
       {"", " , ", "http://127.0.0.1", "nats://127.0.0.1:70000", "ws://127.0.0.1/a b"})
    CHECK(attempt(urls) == Errc::invalid_argument);
  const auto bad = pipit::connect("nats://ann:secret@");
  REQUIRE_FALSE(bad.ok());
  CHECK_FALSE(contains(bad.error().text, "secret"));
  // Without its end this token would be a host.
  for (const char* rest : {"/x@", "?x@", "#x@"})
    CHECK(attempt(unused.url() + rest + "127.0.0.1") == Errc::invalid_argument);
  CHECK(attempt(unused.url(), {.inbox_prefix = "a.*"}) == Errc::invalid_argument);
  CHECK(attempt(unused.url(), {.ping_interval = 0ms}) == Errc::invalid_argument);
  const Errc of_keys = PIPIT_NKEYS ? Errc::invalid_argument : Errc::not_built;
  CHECK(attempt(unused.url(), {.nkey = "SUNOTASEED"}) == of_keys);
  const TempDir empty;
  const std::string missing = (empty.path() / "missing").string();
  CHECK(attempt(unused.url(), {.credentials = missing}) == of_keys);
  CHECK(attempt(unused.url(), {.tls = {.ca_file = missing}}) ==
        (PIPIT_TLS ? Errc::invalid_argument : Errc::not_built));
  if (!PIPIT_WEBSOCKET) CHECK(attempt(loopback_url(unused.port(), "ws://")) == Errc::not_built);
  CHECK(code_in(pipit::connect(unused.url(), {}, nullptr)) == Errc::invalid_argument);
}

TEST_CASE("over a socket: a password and a token, in the options or in the URL") {
  const ConfiguredServer by_password(R"(authorization { user: ann, password: "p@ss" })");
  CHECK(attempt(by_password.url(), {.user = "ann", .password = "p@ss"}) == Errc::ok);
  CHECK(attempt(by_password.url("nats://ann:p%40ss@"), {.user = "bob", .password = "x"}) ==
        Errc::ok);
  CHECK(attempt(by_password.url()) == Errc::denied);
  CHECK(attempt(by_password.url("nats://ann:wrong@"), {.retry_on_failed_connect = true}) ==
        Errc::denied);
  const ConfiguredServer by_token("authorization { token: sesame }");
  CHECK(attempt(by_token.url(), {.token = "sesame"}) == Errc::ok);
  CHECK(attempt(by_token.url(), {.token = "wrong"}) == Errc::denied);
  Observed client;
  client.connect(by_password.url("nats://ann:wrong@") + "," + by_token.url("nats://sesame@"));
  CHECK(client->status().url == by_token.url());
}

TEST_CASE("over a socket: a full server is Errc::exhausted") {
  const ConfiguredServer server("max_connections: 1");
  Observed first;
  first.connect(server.url());
  CHECK(attempt(server.url()) == Errc::exhausted);
}

#if PIPIT_NKEYS
std::string encoded(std::string_view bytes) { return proto::base64url_encode(bytes); }

std::string token(const nkey::KeyPair& issuer, const nkey::KeyPair& subject,
                  const std::string& nats) {
  const std::string text =
      encoded(R"({"typ":"JWT","alg":"ed25519-nkey"})") + '.' +
      encoded(R"({"jti":"1","iat":1,"iss":")" + issuer.public_text() + R"(","sub":")" +
              subject.public_text() + R"(","nats":{"version":2,)" + nats + "}}");
  return text + '.' + encoded(issuer.sign(text));
}

TEST_CASE("over a socket: an nkey and a file of credentials") {
  using nkey::KeyPair;
  const KeyPair user = KeyPair::create(nkey::Kind::user),
                stranger = KeyPair::create(nkey::Kind::user);
  const ConfiguredServer by_key("authorization { users: [{ nkey: " + user.public_text() + " }] }");
  CHECK(attempt(by_key.url(), {.nkey = user.seed()}) == Errc::ok);
  CHECK(attempt(by_key.url(), {.nkey = stranger.seed()}) == Errc::denied);

  const KeyPair boss = KeyPair::create(nkey::Kind::operators),
                account = KeyPair::create(nkey::Kind::account);
  const std::string limits = R"("subs":-1,"data":-1,"payload":-1)";
  const ConfiguredServer by_token(
      "operator: \"" + token(boss, boss, R"("type":"operator")") +
      "\"\nresolver: MEMORY\nresolver_preload { " + account.public_text() + ": \"" +
      token(boss, account, R"("type":"account","limits":{"conn":-1,)" + limits + '}') + "\" }");
  const TempDir folder;
  const auto credentials = [&](const KeyPair& key) {
    return folder
        .write(key.public_text(),
               "-----BEGIN NATS USER JWT-----\n" +
                   token(account, user, R"("type":"user",)" + limits) +
                   "\n------END NATS USER JWT------\n\n-----BEGIN USER NKEY SEED-----\n" +
                   key.seed() + "\n------END USER NKEY SEED------\n")
        .string();
  };
  Observed client;
  client.options.credentials = credentials(user);
  client.connect(by_token.url());
  client.hears_itself();
  CHECK(attempt(by_token.url(), {.credentials = credentials(stranger)}) == Errc::denied);
}
#endif

#if PIPIT_WEBSOCKET
TEST_CASE("over a socket: ws://") {
  const ConfiguredServer server("websocket { host: 127.0.0.1, port: -1, no_tls: true }");
  Observed client;
  client.connect(loopback_url(server.websocket_port, "ws://"));
  client.hears_itself();
  for (int i = 0; i < 3; ++i) client.hears_itself(kLarge);
  CHECK(attempt(server.url("ws://")) == Errc::io);
}
#endif

#if PIPIT_TLS
struct Certificates {
  std::string file(const std::string& name, const std::string& text) const {
    return folder.write(name, text).string();
  }
  // The block of a server's configuration.
  std::string block(const std::string& more = {}) const {
    return "tls { cert_file: \"" + cert_file + "\", key_file: \"" + key_file + "\", ca_file: \"" +
           ca_file + "\", timeout: 20\n" + more + " }\n";
  }
  ClientTls trusting() const {
    return {.ca_file = ca_file, .timeout_ns = std::chrono::nanoseconds(kPatience).count()};
  }

  const TempDir folder;
  const Issued authority = issue({.name = "authority"}), own = issue({.issuer = &authority});
  const std::string ca_file = file("ca.pem", authority.certificate_pem()),
                    cert_file = file("cert.pem", own.certificate_pem()),
                    key_file = file("key.pem", own.key_pem());
};

TEST_CASE("over a socket: tls:// and wss://") {
  const Certificates files, others;
  const ConfiguredServer server(
      files.block() +
      (PIPIT_WEBSOCKET ? "websocket { host: 127.0.0.1, port: -1\n" + files.block() + "}" : ""));
  std::vector<std::string> urls{server.url("tls://"), server.url()};
  if (PIPIT_WEBSOCKET) urls.push_back(loopback_url(server.websocket_port, "wss://"));
  for (const std::string& url : urls) {
    CAPTURE(url);
    Observed client;
    client.options.tls = files.trusting();
    client.connect(url);
    client.hears_itself(kLarge);
    const auto distrusted = pipit::connect(url, {.tls = others.trusting(), .timeout = kPatience});
    REQUIRE(code_in(distrusted) == Errc::io);
    CHECK(contains(distrusted.error().text, "certificate"));
  }
  const ConfiguredServer plain;
  const auto refused = pipit::connect(plain.url("tls://"), {.timeout = kPatience});
  REQUIRE_FALSE(refused.ok());
  CHECK(contains(refused.error().text, "does not offer TLS"));
  CHECK(attempt(plain.url() + "," + plain.url("tls://")) == Errc::io);
}

TEST_CASE("over a socket: a client certificate, and TLS before the INFO") {
  const Certificates files;
  const bool first = !is_version_2_9();
  const ConfiguredServer server(
      files.block(first ? "verify: true, handshake_first: true" : "verify: true"));
  Observed client;
  client.options.tls = files.trusting();
  client.options.tls.handshake_first = first;
  CHECK(attempt(server.url(), {.tls = client.options.tls}) == Errc::io);
  client.options.tls.cert_file = files.cert_file;
  client.options.tls.key_file = files.key_file;
  client.connect(server.url());
  client.hears_itself();
}
#endif

TEST_CASE("over a socket: permissions, and an inbox prefix") {
  const ConfiguredServer server(R"(authorization { users: [{ user: ann, password: x, permissions {
    publish { deny: "secret" }, subscribe { deny: ["secret", "_INBOX.>"] } } }] })");
  Observed client;
  client.options.inbox_prefix = "ann.inbox";
  client.connect(server.url("nats://ann:x@"));
  Subscription refused = client.subscribe("secret", "workers");
  Error error = client.errors.next();
  CHECK(error.code == Errc::denied);
  CHECK(contains(error.text, R"(Subscription to "secret")"));
  REQUIRE(client->publish("secret", "").ok());
  error = client.errors.next();
  CHECK(error.code == Errc::denied);
  CHECK(contains(error.text, R"(Publish to "secret")"));
  CHECK(client->status().last_error.text == error.text);
  CHECK(code_in(client->request("secret", "", kPatience)) == Errc::denied);

  const auto answers = client->subscribe(
      "ask", [&](const MessageView& ask) { CHECK(client->respond(ask, ask.reply).ok()); });
  const auto reply = client->request("ask", "", kPatience);
  REQUIRE(reply.ok());
  CHECK(reply.value()->payload.starts_with("ann.inbox."));
  Observed without;
  without.connect(server.url("nats://ann:x@"));
  for (int i = 0; i < 2; ++i)
    CHECK(code_in(without->request("ask", "", kPatience)) == Errc::denied);
  CHECK(client.statuses.all().empty());
}

TEST_CASE(
    "over a socket: the client goes to the next server, with its subscriptions and their limits") {
  ConfiguredServer first;
  const ConfiguredServer second;
  Observed client;
  client.connect(first.url() + "," + second.url());
  Subscription limited = client.subscribe("limited"), gone = client.subscribe("gone");
  const Subscription plain = client.subscribe("plain", "workers");
  limited.close_after(3);
  gone.close();
  REQUIRE(client->publish("limited", "1").ok());
  CHECK(client.messages.next() == "1");
  first.stop();
  CHECK(client.statuses.next().state == State::reconnecting);
  for (const char* payload : {"2", "3", "4"}) REQUIRE(client->publish("limited", payload).ok());
  REQUIRE(client->publish("gone", "5").ok());
  REQUIRE(client->publish("plain", "6").ok());
  REQUIRE(client->flush(kPatience).ok());
  CHECK(client.messages.all() == std::vector<std::string>{"1", "2", "3", "6"});
  const ClientStatus status = client.statuses.next();
  CHECK(status.state == State::connected);
  CHECK(status.url == second.url());
  CHECK(status.reconnects == 1);
}

TEST_CASE("over a socket: lame duck mode is reported, and the client moves when it is sent away") {
  ConfiguredServer first(R"(lame_duck_grace_period: "100ms", lame_duck_duration: "30s")");
  const ConfiguredServer second;
  Observed client;
  client.connect(first.url() + "," + second.url());
  first.lame_duck();
  ClientStatus status = client.statuses.next();
  CHECK(status.lame_duck);
  CHECK(status.state == State::connected);
  CHECK(client.statuses.next().state == State::reconnecting);
  status = client.statuses.next();
  CHECK(status.url == second.url());
  CHECK_FALSE(status.lame_duck);
  client.hears_itself();
}

TEST_CASE("over a socket: a genuine cluster announces its servers, and one of them freezes" *
          doctest::skip(!is_genuine())) {
  const std::string cluster = "cluster { name: c, host: 127.0.0.1, port: -1";
  const ConfiguredServer first(cluster + " }");
  const ConfiguredServer second(cluster + ", routes: [\"" +
                                loopback_url(first.genuine.cluster_port()) + "\"] }");
  Observed client;
  client.options.ping_interval = 200ms;
  client.connect(first.url());
  const Subscription silent = client.subscribe("ask");
  for (const Deadline deadline(kPatience); client->status().urls.size() < 2 && !deadline.passed();)
    (void)client->request("ask", "", 10ms);
  first.genuine.signal(SIGSTOP);
  ClientStatus status = client.statuses.next();
  CHECK(status.last_error.code == Errc::timeout);
  while (status.state != State::connected || status.url != second.url())
    status = client.statuses.next();
}

struct Eager {
  struct promise_type {
    static Eager get_return_object() { return {}; }
    static std::suspend_never initial_suspend() { return {}; }
    static std::suspend_never final_suspend() noexcept { return {}; }
    static void return_void() {}
    static void unhandled_exception() { std::terminate(); }
  };
};

Eager ask_nobody(std::string url, Record<Errc>& codes) {
  ConnectOptions options;
  options.timeout = kPatience;
  auto client = co_await pipit::connect_to(url, options);
  codes.add(code_in(client));
  if (!client.ok()) co_return;
  const auto reply = co_await pipit::request(*client.value(), "nobody", "", kPatience);
  client.value()->close();
  codes.add(code_in(reply));
}

TEST_CASE("over a socket: a coroutine connects") {
  const ConfiguredServer server("authorization { token: sesame }");
  Record<Errc> codes;
  ask_nobody(server.url("nats://sesame@"), codes);
  CHECK(codes.next() == Errc::ok);
  CHECK(codes.next() == Errc::no_responders);
  ask_nobody(server.url(), codes);
  CHECK(codes.next() == Errc::denied);
}

}  // namespace connect_test
