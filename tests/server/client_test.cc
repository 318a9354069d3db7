// Proves a Client in the process, on one thread that drives the server: what it publishes,
// subscribes to and requests, its limits and errors, and that its callbacks run between messages.
// What other threads may do with it is client_threads_test.cc.
#include "pipit/client.h"

#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "protocol/to_size.h"
#include "tests/server/any_server.h"

namespace client_test {

using namespace pipit;
using namespace pipit::test;
using std::chrono::milliseconds;

namespace {

// A server that the test turns, and clients of it.
struct World : PollHost {
  explicit World(Options options = local_options()) : PollHost(std::move(options)) {}

  std::unique_ptr<Client> client(const ClientOptions& options = {}) {
    auto made = server->connect(options);
    REQUIRE_MESSAGE(made.ok(), made.error().text);
    return std::move(made).value();
  }
  // Callbacks that are due have run.
  void settle() {
    do REQUIRE(server->poll().ok());
    while (server->timeout() == milliseconds(0));
  }
  template <class Done>
  void run_until(Done done) {
    const Deadline deadline(kPatience);
    while (!done()) {
      REQUIRE_FALSE(deadline.passed());
      run_a_little(deadline);
    }
  }
};

// The same calls with one of the servers of any_server.h, for cases whose clients live to their end.
struct AnyWorld {
  std::unique_ptr<Client> client(const ClientOptions& options = {}) {
    auto made = server.client(options);
    clients.push_back(made.get());
    return made;
  }
  // The first round brings the messages to the server, the second to their callbacks.
  void settle() {
    for (int round = 0; round < 2; ++round)
      for (Client* const each : clients) REQUIRE(each->flush(kPatience).ok());
  }

  AnyServer server{local_options()};
  std::vector<Client*> clients;
};

struct Seen {
  std::vector<std::string> payloads, headers;
  Client::OnMessage callback() {
    return [this](const MessageView& message) {
      payloads.emplace_back(message.payload);
      headers.emplace_back(message.headers);
    };
  }
};

Subscription subscribed(Client& client, std::string_view subject, Client::OnMessage callback,
                        std::string_view queue = {}) {
  auto made = client.subscribe(subject, queue, std::move(callback));
  REQUIRE_MESSAGE(made.ok(), made.error().text);
  return std::move(made).value();
}

Errc code_of(const Result<void>& result) { return result.ok() ? Errc::ok : result.error().code; }

}  // namespace

TEST_CASE("a message reaches its subscriber between turns, not inside publish()") {
  World world;
  auto client = world.client();
  Seen seen;
  const Subscription sub = subscribed(*client, "a.*", seen.callback());
  REQUIRE(client->publish("a.b", "one").ok());
  REQUIRE(client->publish("a.c", Payload::copy("two")).ok());
  REQUIRE(client->publish("b.c", "three").ok());
  CHECK(seen.payloads.empty());
  world.settle();
  CHECK(seen.payloads == std::vector<std::string>{"one", "two"});
}

TEST_CASE("a client in the process and one on TCP talk, with headers and replies") {
  World world;
  auto client = world.client();
  Talk talk(world.server->client_port());
  talk.say("CONNECT {\"verbose\":false,\"headers\":true}\r\nSUB out.> 1\r\nPING\r\n");
  REQUIRE(talk.hears(world, "PONG\r\n"));
  Headers headers;
  REQUIRE(headers.add("Colour", "blue").ok());
  REQUIRE(client->publish("out.x", headers, "hello", "answer.here").ok());
  CHECK(talk.hears(world,
                   "HMSG out.x 1 answer.here 26 31\r\nNATS/1.0\r\nColour: blue\r\n\r\nhello\r\n"));
  // A large body that is handed over lies apart from its headers.
  const std::string large(5000, 'x');
  REQUIRE(client->publish("out.y", headers, Payload::copy(large)).ok());
  CHECK(talk.hears(world,
                   "HMSG out.y 1 26 5026\r\nNATS/1.0\r\nColour: blue\r\n\r\n" + large + "\r\n"));

  std::string value, body, reply;
  const Subscription sub = subscribed(*client, "in", [&](const MessageView& message) {
    value = message.header("Colour").value_or("none");
    body = message.payload;
    reply = message.reply;
    CHECK(client->respond(message, "thanks").ok());
  });
  talk.say("SUB back 2\r\nHPUB in back 26 28\r\nNATS/1.0\r\nColour:  red\r\n\r\nhi\r\n");
  CHECK(talk.hears(world, "MSG back 2 6\r\nthanks\r\n"));
  CHECK(value == "red");
  CHECK(body == "hi");
  CHECK(reply == "back");
}

TEST_CASE("messages of a program can be traced") {
  World world;
  auto client = world.client();
  Seen seen, told;
  const Subscription sub = subscribed(*client, "x", seen.callback());
  const Subscription traces = subscribed(*client, "traces", told.callback());
  Headers headers;
  REQUIRE(headers.add("Nats-Trace-Dest", "traces").ok());
  REQUIRE(client->publish("x", headers, "hello").ok());
  world.run_until([&] { return !told.payloads.empty(); });
  CHECK(seen.payloads == std::vector<std::string>{"hello"});
  CHECK(told.payloads[0].find(R"("type":"eg")") != std::string::npos);
  CHECK(told.payloads[0].find(R"("sub":"x")") != std::string::npos);
}

TEST_CASE_TEMPLATE("queue groups, echo and close_after() are as on TCP", Kind, World, AnyWorld) {
  Kind world;
  auto client = world.client();
  ClientOptions mute;
  mute.echo = false;
  auto quiet = world.client(mute);
  size_t in_group = 0;
  Seen plain, own, some;
  const Subscription a = subscribed(*client, "q", [&](const MessageView&) { ++in_group; }, "g");
  const Subscription b = subscribed(*quiet, "q", [&](const MessageView&) { ++in_group; }, "g");
  const Subscription c = subscribed(*client, "q", plain.callback());
  const Subscription d = subscribed(*quiet, "own", own.callback());
  Subscription e = subscribed(*client, "q", some.callback());
  e.close_after(2);
  world.settle();
  for (int i = 0; i < 5; ++i) REQUIRE(client->publish("q", std::to_string(i)).ok());
  REQUIRE(quiet->publish("own", "mine").ok());
  REQUIRE(client->publish("own", "other").ok());
  world.settle();
  CHECK(in_group == 5);
  CHECK(plain.payloads.size() == 5);
  CHECK(own.payloads == std::vector<std::string>{"other"});
  CHECK(some.payloads == std::vector<std::string>{"0", "1"});
}

TEST_CASE("a closed subscription makes room for the next at once") {
  Options options = local_options();
  options.max_subscriptions = 1;
  const auto server = started(options);
  auto client = std::move(server->connect()).value();
  for (int i = 0; i < 100; ++i) {
    auto sub = client->subscribe("a", "", [](const MessageView&) {});
    REQUIRE(sub.ok());
    CHECK(client->subscribe("b", "", [](const MessageView&) {}).error().code == Errc::exhausted);
    if (i % 2 == 0)
      sub.value().close();
    else
      sub.value().close_after(0);
  }
}

TEST_CASE("where payloads have no limit the protocol's nine digits are one") {
  Options options = local_options();
  options.max_payload = int64_t{1} << 40;
  CHECK(Server::create(options).error().code == Errc::invalid_config);
  options.max_payload = -1;
  const auto server = started(options);
  const auto client = std::move(server->connect()).value();
  const char* const text = "of which nothing is read";
  for (const size_t size : {size_t{1'000'000'000}, to_size(4'294'967'400)})
    CHECK(client->publish("a", std::string_view(text, size)).error().code == Errc::exhausted);
}

TEST_CASE("the limits of a client are those that hold now") {
  Options options = local_options();
  options.max_subscriptions = options.max_sub_tokens = 1;
  const auto server = started(options);
  auto client = std::move(server->connect()).value();
  std::atomic<int> heard{0};
  const auto hear = [&](const char* subject) {
    return client->subscribe(subject, "", [&](const MessageView&) { ++heard; });
  };
  CHECK(hear("a.b").error().code == Errc::exhausted);
  options.max_sub_tokens = 2;
  REQUIRE(server->reload(options).ok());
  const auto first = hear("a.b");
  REQUIRE(first.ok());
  CHECK(hear("a.*").error().code == Errc::exhausted);
  options.max_subscriptions = 2;
  REQUIRE(server->reload(options).ok());
  const auto second = hear("a.*");
  REQUIRE(second.ok());
  REQUIRE(client->publish("a.b", "x").ok());
  REQUIRE(client->flush(kPatience).ok());
  CHECK(heard == 2);
}

TEST_CASE("after close() no callback runs, though messages wait") {
  World world;
  auto client = world.client();
  Seen seen;
  Subscription sub = subscribed(*client, "a", seen.callback());
  REQUIRE(client->publish("a", "1").ok());
  sub.close();
  CHECK_FALSE(sub);
  REQUIRE(client->publish("a", "2").ok());
  world.settle();
  CHECK(seen.payloads.empty());
}

TEST_CASE_TEMPLATE("inside its own callback a subscription closes with that call as its last", Kind,
                   World, AnyWorld) {
  Kind world;
  auto client = world.client();
  size_t calls = 0;
  Subscription sub;
  sub = subscribed(*client, "a", [&](const MessageView&) {
    ++calls;
    sub.close();
  });
  for (int i = 0; i < 3; ++i) REQUIRE(client->publish("a", "x").ok());
  world.settle();
  CHECK(calls == 1);
}

TEST_CASE("a subscription may live in what only its callback owns") {
  struct Owner {
    Subscription sub;
  };
  World world;
  auto client = world.client();
  auto owner = std::make_shared<Owner>();
  Owner* const plain = owner.get();
  const std::weak_ptr<Owner> alive = owner;
  owner->sub = subscribed(*client, "a", [owner](const MessageView&) {});
  owner.reset();
  world.settle();
  REQUIRE_FALSE(alive.expired());
  SUBCASE("closed at home") {}
  SUBCASE("after the server") { world.server->stop(); }
  plain->sub.close();
  CHECK(alive.expired());
}

TEST_CASE("a callback may publish, subscribe, and destroy its own client") {
  World world;
  auto client = world.client();
  auto watcher = world.client();
  Seen seen, late;
  const Subscription watch = subscribed(*watcher, "b", seen.callback());
  Subscription added;
  Subscription sub = subscribed(*client, "a", [&](const MessageView&) {
    CHECK(client->publish("b", "from a callback").ok());
    added = subscribed(*watcher, "c", late.callback());
    client.reset();
  });
  REQUIRE(client->publish("a", "1").ok());
  REQUIRE(client->publish("a", "2").ok());
  world.settle();
  CHECK(client == nullptr);
  CHECK(seen.payloads.size() == 1);
  REQUIRE(watcher->publish("c", "late").ok());
  world.settle();
  CHECK(late.payloads.size() == 1);
  sub.close();  // its client is gone: nothing to do
}

TEST_CASE("a request gets its reply, or is told that nobody listens, or that time is over") {
  World world;
  auto client = world.client();
  auto service = world.client();
  const Subscription answers = subscribed(*service, "ask", [&](const MessageView& message) {
    CHECK(service->respond(message, "re: " + std::string(message.payload)).ok());
  });
  const Subscription silent = subscribed(*service, "silent", [](const MessageView&) {});
  std::vector<std::string> got;
  const auto note = [&](Result<MessageView> reply) {
    got.push_back(reply.ok() ? std::string(reply.value().payload)
                             : std::to_string(static_cast<int>(reply.error().code)));
  };
  REQUIRE(client->request("ask", "1", milliseconds(20'000), note).ok());
  REQUIRE(client->request("nobody", "2", milliseconds(20'000), note).ok());
  REQUIRE(client->request("ask", "3", milliseconds(20'000), note).ok());
  world.settle();
  REQUIRE(got.size() == 3);
  std::sort(got.begin(), got.end());
  CHECK(got == std::vector<std::string>{std::to_string(static_cast<int>(Errc::no_responders)),
                                        "re: 1", "re: 3"});
  got.clear();
  REQUIRE(client->request("silent", "4", milliseconds(1), note).ok());
  world.run_until([&] { return !got.empty(); });
  CHECK(got == std::vector<std::string>{std::to_string(static_cast<int>(Errc::timeout))});
  // Waiting would keep the reply from coming.
  CHECK(client->request("ask", "5", milliseconds(1)).error().code == Errc::invalid_argument);
}

TEST_CASE("every call says what is wrong, names itself, and leaves the payload alone") {
  Options options = local_options();
  options.max_payload = 100;
  options.max_control_line = 512;
  options.max_subscriptions = 2;
  options.max_sub_tokens = 3;
  World world(options);
  auto client = world.client();
  CHECK(code_of(client->publish("a", Payload::adopt(nullptr, 5, nullptr, nullptr))) ==
        Errc::invalid_argument);
  const auto publish = [&](std::string_view subject, std::string_view reply = {}) {
    Payload payload = Payload::copy("mine");
    auto result = client->publish(subject, std::move(payload), reply);
    CHECK(payload.view() == (result.ok() ? "" : "mine"));
    if (!result.ok()) CHECK(std::string_view(result.error().where) == "Client::publish");
    return code_of(result);
  };
  CHECK(publish("a") == Errc::ok);
  for (const char* bad : {"", ".", "a..b", "a.", "a b", "a\r\nPING", "a\tb", "a.*", ">"})
    CHECK(publish(bad) == Errc::invalid_argument);
  CHECK(publish("a", "b c") == Errc::invalid_argument);
  CHECK(publish("a", "b.>") == Errc::invalid_argument);
  CHECK(publish(std::string(500, 'x')) == Errc::exhausted);
  CHECK(publish("$NRG.x") == Errc::denied);
  CHECK(publish("a", "_R_.x") == Errc::denied);
  CHECK(code_of(client->publish("a", std::string(101, 'x'))) == Errc::exhausted);

  Headers headers;
  CHECK_FALSE(headers.add("", "x").ok());
  CHECK_FALSE(headers.add("a:b", "x").ok());
  CHECK_FALSE(headers.add("a b", "x").ok());
  CHECK_FALSE(headers.add("a", "x\r\ny").ok());
  CHECK(headers.block().empty());
  REQUIRE(headers.add("a", std::string(80, 'x')).ok());
  CHECK(code_of(client->publish("a", headers, "123456789")) == Errc::exhausted);

  Seen seen;
  const auto subscribe = [&](std::string_view subject, std::string_view queue = {}) {
    auto result = client->subscribe(subject, queue, seen.callback());
    return result.ok() ? Errc::ok : result.error().code;
  };
  for (const char* bad : {"", "a..b", "a b", ">.a", "a\nb"})
    CHECK(subscribe(bad) == Errc::invalid_argument);
  CHECK(subscribe("a", "two words") == Errc::invalid_argument);
  CHECK(subscribe("a", "_sys_") == Errc::denied);
  CHECK(subscribe("a.b.c.d") == Errc::exhausted);
  CHECK(client->subscribe("a", "", nullptr).error().code == Errc::invalid_argument);
  const Subscription one = subscribed(*client, "a", seen.callback());
  Subscription two = subscribed(*client, "b", seen.callback());
  CHECK(subscribe("c") == Errc::exhausted);
  CHECK(code_of(client->request("a", "", milliseconds(1), [](Result<MessageView>) {})) ==
        Errc::exhausted);
  two.close();
  CHECK(subscribe("c") == Errc::ok);
  CHECK(code_of(client->request("a", "", milliseconds(1), nullptr)) == Errc::invalid_argument);
  CHECK(code_of(client->respond(MessageView(), "x")) == Errc::invalid_argument);
}

TEST_CASE("callbacks that fall behind: the publisher is told to wait, nothing is lost") {
  Options options = local_options();
  options.max_pending = 64 * 1024;
  options.max_payload = 16 * 1024;
  World world(options);
  auto publisher = world.client();
  auto subscriber = world.client();
  size_t got = 0;
  const Subscription sub = subscribed(*subscriber, "a", [&](const MessageView&) { ++got; });
  size_t sent = 0;
  Result<void> result;
  while ((result = publisher->publish("a", std::string(1000, 'x'))).ok()) ++sent;
  CHECK(result.error().code == Errc::slow_consumer);
  // The subscriber's inbox and the publisher's queue each hold up to max_pending.
  CHECK(sent > 66);
  CHECK(sent < 2 * 66);
  world.settle();
  CHECK(got == sent);
  // The pause is over after a moment.
  world.run_until([&] { return publisher->publish("a", "again").ok(); });
  world.settle();
  CHECK(got == sent + 1);
}

// Gives `subscriber` a backlog and callbacks that are too slow for it. Then `publisher` sends more than a max_pending of 64 KiB holds.
void overwhelm(World& world, Client& subscriber, Client& publisher) {
  int calls = 0;
  const Subscription sub = subscribed(subscriber, "a", [&](const MessageView&) {
    if (++calls <= 6) return std::this_thread::sleep_for(milliseconds(50));
    CHECK(publisher.publish("a", std::string(60'000, 'x')).ok());
  });
  const auto first = world.client();
  for (int i = 0; i < 12; ++i) REQUIRE(first->publish("a", std::string(5000, 'x')).ok());
  world.settle();
}

std::unique_ptr<Client> with_disconnect_rule(World& world) {
  return world.client({.slow_consumer = {{"a", SlowConsumer::disconnect}}});
}

TEST_CASE("a subscriber with a disconnect rule is closed beyond max_pending") {
  Options options = local_options();
  options.max_pending = 64 * 1024;
  options.max_payload = 60 * 1024;
  std::string logged;
  options.log = [&](LogLevel, std::string_view line) { logged += std::string(line) + "\n"; };
  World world(options);
  auto publisher = world.client();
  auto subscriber = with_disconnect_rule(world);
  Seen seen;
  Subscription sub = subscribed(*subscriber, "a", seen.callback());
  REQUIRE(publisher->publish("a", std::string(40'000, 'x')).ok());
  REQUIRE(publisher->publish("a", std::string(40'000, 'x')).ok());
  world.settle();
  CHECK(seen.payloads.size() == 2);  // its callbacks had had no turn
  sub.close();
  overwhelm(world, *subscriber, *publisher);
  CHECK(subscriber->closed());
  CHECK(code_of(subscriber->publish("b", "x")) == Errc::closed);
  CHECK(subscriber->publish("b", "x").error().text.find("Slow Consumer") != std::string::npos);
  CHECK(logged.find("Slow Consumer Detected") != std::string::npos);
  CHECK_FALSE(publisher->closed());
}

TEST_CASE("two clients that answer each other for ever leave the others their turns") {
  World world;
  auto a = world.client();
  auto b = world.client();
  size_t rounds = 0;
  const Subscription to_a = subscribed(*a, "a", [&](const MessageView&) {
    ++rounds;
    CHECK(a->publish("b", "ping").ok());
  });
  const Subscription to_b =
      subscribed(*b, "b", [&](const MessageView&) { CHECK(b->publish("a", "pong").ok()); });
  REQUIRE(a->publish("b", "start").ok());
  Talk talk(world.server->client_port());
  talk.say("CONNECT {\"verbose\":false}\r\nPING\r\n");
  CHECK(talk.hears(world, "PONG\r\n"));
  CHECK(rounds > 10);
  CHECK(world.server->timeout() == milliseconds(0));
}

TEST_CASE("a burst of another thread arrives in order while other callbacks never end") {
  constexpr size_t kBurst = 3000;
  World world;
  auto busy = world.client(), sender = world.client(), receiver = world.client();
  const Subscription again = subscribed(
      *busy, "again", [&](const MessageView&) { (void)busy->publish("again", "").ok(); });
  REQUIRE(busy->publish("again", "").ok());
  Seen seen;
  const Subscription sub = subscribed(*receiver, "burst", seen.callback());
  std::vector<std::string> sent;
  std::thread([&] {
    while (sent.size() < kBurst &&
           sender->publish("burst", sent.emplace_back(std::to_string(sent.size()))).ok()) {
    }
  }).join();
  REQUIRE(sent.size() == kBurst);
  world.run_until([&] { return seen.payloads.size() == kBurst; });
  CHECK(seen.payloads == sent);
}

TEST_CASE("messages are kept beyond their callback, small and large") {
  World world;
  auto client = world.client();
  std::vector<Message> kept;
  const Subscription sub = subscribed(
      *client, "a", [&](const MessageView& message) { kept.push_back(message.retain()); });
  std::string large(64 * 1024, 'l');
  const char* const bytes = large.data();
  Headers headers;
  REQUIRE(headers.add("k", "v").ok());
  REQUIRE(client->publish("a", headers, "small", "r").ok());
  REQUIRE(client->publish("a", Payload::from(std::move(large))).ok());
  for (int i = 0; i < 100; ++i) REQUIRE(client->publish("b", std::string(1000, 'z')).ok());
  world.settle();
  REQUIRE(kept.size() == 2);
  Message moved = std::move(kept[0]);
  CHECK(moved->payload == "small");
  CHECK(moved->header("k") == "v");
  CHECK(moved->reply == "r");
  CHECK(kept[1]->payload == std::string(64 * 1024, 'l'));
  CHECK(kept[1]->payload.data() == bytes);
  world.server.reset();
  CHECK(kept[1]->payload.back() == 'l');  // longer than the server, too
  CHECK(moved->subject == "a");
}

TEST_CASE("after the server every call answers that it is closed") {
  World world;
  auto client = world.client();
  Seen seen;
  Subscription sub = subscribed(*client, "a", seen.callback());
  std::vector<Errc> replies;
  const Subscription silent = subscribed(*client, "silent", [](const MessageView&) {});
  REQUIRE(client
              ->request("silent", "", milliseconds(60'000),
                        [&](Result<MessageView> reply) {
                          replies.push_back(reply.ok() ? Errc::ok : reply.error().code);
                        })
              .ok());
  bool released = false;
  REQUIRE(client
              ->publish("a", Payload::adopt(
                                 "bytes", 5, [](void* flag) { *static_cast<bool*>(flag) = true; },
                                 &released))
              .ok());
  SUBCASE("stopped") { world.server->stop(); }
  SUBCASE("destroyed") { world.server.reset(); }
  CHECK(replies == std::vector<Errc>{Errc::closed});
  CHECK(released);
  CHECK(client->closed());
  Payload payload = Payload::copy("mine");
  CHECK(code_of(client->publish("a", std::move(payload))) == Errc::closed);
  CHECK(payload.view() == "mine");
  CHECK(client->subscribe("b", "", seen.callback()).error().code == Errc::closed);
  CHECK(code_of(client->flush(milliseconds(1))) == Errc::closed);
  CHECK(code_of(client->request("a", "", milliseconds(1), [](Result<MessageView>) {})) ==
        Errc::closed);
  sub.close();
  client->close();
  client.reset();
  if (world.server != nullptr) CHECK(world.server->connect().error().code == Errc::closed);
}

TEST_CASE("what other threads asked for too late is forgotten, and requests are told") {
  World world;
  auto client = world.client();
  world.settle();
  const auto held = std::make_shared<int>(0);
  std::vector<Errc> replies;
  Subscription sub;
  std::thread([&] {
    auto made = client->subscribe("a", "", [held](const MessageView&) {});
    REQUIRE(made.ok());
    sub = std::move(made).value();
    REQUIRE(client
                ->request("a", "", milliseconds(60'000),
                          [&, held](Result<MessageView> reply) {
                            replies.push_back(reply.ok() ? Errc::ok : reply.error().code);
                          })
                .ok());
  }).join();
  // Its clients are closed before it hears of what they want.
  world.server->stop();
  CHECK(replies == std::vector<Errc>{Errc::closed});
  sub.close();
  client.reset();
  CHECK(held.use_count() == 1);
}

TEST_CASE("credentials are checked as on TCP, none are trusted") {
  Options options = local_options();
  options.authorization.user = "ann";
  options.authorization.password = "secret";
  World world(options);
  ClientOptions wrong, right;
  wrong.user = right.user = "ann";
  wrong.password = "guess";
  right.password = "secret";
  CHECK(world.server->connect(wrong).error().code == Errc::denied);
  CHECK(world.client(right)->publish("a", "x").ok());
  CHECK(world.client()->publish("a", "x").ok());
}

TEST_CASE("a client with a user has his rights, and a reload changes them") {
  Options options = local_options();
  User ann;
  ann.name = "ann";
  ann.password = "secret";
  ann.permissions.publish.allow = {"in.*"};
  ann.permissions.subscribe = {{"out.>"}, {"out.secret"}};
  User web = ann;
  web.name = "web";
  web.connection_types = {"WEBSOCKET"};
  options.authorization.users = {ann, web};
  World world(options);
  const auto all = world.client();
  ClientOptions as;
  as.user = "web";
  as.password = "secret";
  CHECK(world.server->connect(as).error().code == Errc::denied);
  as.user = "ann";
  const auto client = world.client(as);
  std::string got;
  const auto note = [&got](const MessageView& message) {
    got += std::string(message.subject) + " ";
  };
  const auto denied = [&](std::string_view subject) {
    return client->subscribe(subject, "", note).error().code == Errc::denied;
  };
  CHECK(client->publish("in.a", "x").ok());
  CHECK(client->publish("out.a", "x").error().code == Errc::denied);
  CHECK(denied("in.a"));
  CHECK(denied("out.secret"));
  const auto on_reply = [](Result<MessageView>) {};
  // Its replies could not reach it.
  CHECK(client->request("in.a", "", milliseconds(1), on_reply).error().code == Errc::denied);
  const Subscription sub = subscribed(*client, "out.*", note);
  world.settle();
  for (const char* subject : {"out.secret", "out.a"}) CHECK(all->publish(subject, "x").ok());
  world.settle();
  CHECK(got == "out.a ");
  options.reactors = 0;
  options.authorization.users[0].permissions.publish.allow = {"out.a"};
  options.authorization.users[0].permissions.subscribe = {{"other"}, {}};
  REQUIRE(world.server->reload(options).ok());
  world.settle();
  CHECK(client->publish("in.a", "x").error().code == Errc::denied);
  CHECK(client->publish("out.a", "x").ok());
  world.settle();
  CHECK(got == "out.a ");
  options.authorization.users[0].password = "other";
  REQUIRE(world.server->reload(options).ok());
  world.settle();
  CHECK(client->closed());
  CHECK(all->publish("a", "x").ok());
}

TEST_CASE("clients in different accounts do not hear of each other") {
  Options options = local_options();
  options.accounts = {"A"};
  options.authorization.users = {{"ann", "x", {}, {}, "A"}};
  World world(options);
  ClientOptions in_a, as_ann, nowhere;
  in_a.account = "A";
  as_ann.user = "ann";
  as_ann.password = "x";
  nowhere.account = "B";
  CHECK(world.server->connect(nowhere).error().code == Errc::invalid_argument);
  const auto inside = world.client(in_a), ann = world.client(as_ann), outside = world.client();
  std::string got;
  const auto note = [&got](const char* who) {
    return [&got, who](const MessageView&) { got += who; };
  };
  const Subscription one = subscribed(*inside, ">", note("inside ")),
                     other = subscribed(*outside, ">", note("outside "));
  world.settle();
  CHECK(ann->publish("a", "x").ok());
  world.settle();
  CHECK(got == "inside ");
  CHECK(outside->publish("a", "x").ok());
  world.settle();
  CHECK(got == "inside outside ");
  std::vector<Errc> replies;
  CHECK(outside
            ->request("b", "", milliseconds(60'000),
                      [&](Result<MessageView> reply) { replies.push_back(reply.error().code); })
            .ok());
  world.settle();
  CHECK(got == "inside outside outside ");
}

TEST_CASE("a client counts as a connection, and is shown as one") {
  Options options = local_options();
  options.max_connections = 2;
  options.http_port = -1;
  World world(options);
  ClientOptions named;
  named.name = "inside";
  auto a = world.client(named);
  auto b = world.client();
  CHECK(a->id() != b->id());
  CHECK(world.server->connect().error().code == Errc::exhausted);
  const Subscription sub = subscribed(*a, "some.subject", [](const MessageView&) {});
  auto http = TcpClient::dial(static_cast<uint16_t>(world.server->monitor_port()));
  REQUIRE(http.has_value());
  Talk talk(std::move(*http));
  talk.say("GET /connz?subs=1 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  CHECK(talk.hears(world, "in-process"));
  CHECK(talk.hears(world, "inside"));
  CHECK(talk.hears(world, "some.subject"));
  b.reset();
  world.settle();
  CHECK(world.client() != nullptr);
}

TEST_CASE("the log callback may not call a client, and is told so") {
  Options options = local_options();
  options.max_pending = 64 * 1024;
  options.max_payload = 60 * 1024;
  std::unique_ptr<Client> caller;
  Errc said = Errc::ok;
  options.log = [&](LogLevel, std::string_view line) {
    if (caller != nullptr && line.find("Slow Consumer") != std::string_view::npos)
      said = code_of(caller->publish("b", "x"));
  };
  World world(options);
  auto subscriber = with_disconnect_rule(world);
  caller = world.client();
  overwhelm(world, *subscriber, *caller);
  CHECK(said == Errc::invalid_argument);
  caller.reset();
}

}  // namespace client_test
