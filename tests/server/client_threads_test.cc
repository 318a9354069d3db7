// Proves Clients of a server with threads of its own, used by other threads: order, fences, waiting
// for replies, payloads handed over to every reactor without a copy, and closing while messages
// flow. For TSan as much as for the checks. Nothing here waits for time to pass, only for what it
// expects.
#include "pipit/client.h"

#include <doctest/doctest.h>

#include <array>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "tests/server/client_world.h"

namespace client_threads_test {

using namespace pipit;
using namespace pipit::test;
using std::chrono::milliseconds;

TEST_CASE("what one thread publishes arrives in its order, at clients on every reactor") {
  constexpr uint64_t kCount = 20'000;
  ThreadsWorld world(3);
  auto receivers = world.clients(3);
  auto sender = world.client();
  std::array<uint64_t, 3> next{}, wrong{};
  std::vector<Subscription> subs;
  for (size_t i = 0; i < 3; ++i)
    subs.push_back(subscribed(*receivers[i], "n", [&, i](const MessageView& message) {
      if (std::stoull(std::string(message.payload)) != next[i]++) ++wrong[i];
    }));
  for (auto& receiver : receivers) REQUIRE(receiver->flush(kLong).ok());
  for (uint64_t n = 0; n < kCount; ++n)
    publish(*sender, "n", std::to_string(n) + std::string(n % 500 == 0 ? 5000 : 0, ' '));
  REQUIRE(sender->flush(std::chrono::milliseconds::max()).ok());
  // The sender's fence proves that all is on its way, each receiver's that its callbacks had it.
  for (auto& receiver : receivers) REQUIRE(receiver->flush(kLong).ok());
  CHECK(next == std::array<uint64_t, 3>{kCount, kCount, kCount});
  CHECK(wrong == std::array<uint64_t, 3>{});
}

// A reactor that takes nothing until it is told to.
class BusyReactor {
 public:
  explicit BusyReactor(ThreadsWorld& world) : client_(world.client()) {
    stay_ = subscribed(*client_, "stay", [this](const MessageView&) {
      here_.add();
      while (busy_) std::this_thread::yield();
    });
    REQUIRE(client_->flush(kLong).ok());
  }
  ~BusyReactor() { release(); }
  void hold() {
    busy_ = true;
    publish(*client_, "stay", "");
    REQUIRE(here_.reaches(++times_));
  }
  void release() { busy_ = false; }

 private:
  std::atomic<bool> busy_{false};
  Tally here_;
  size_t times_ = 0;
  std::unique_ptr<Client> client_;
  Subscription stay_;
};

TEST_CASE("calls in a loop are neither refused nor wait for the reactor" * in_process()) {
  constexpr int kPublishes = 20'000, kSubscriptions = 5'000, kRequests = 3'000;
  ThreadsWorld world(1);
  auto client = world.client();
  std::atomic<int> got{0}, answered{0};
  const Subscription ticks = subscribed(*client, "tick", [&](const MessageView&) { ++got; });
  std::vector<Subscription> rooms;
  BusyReactor reactor(world);
  reactor.hold();
  for (int i = 0; i < kPublishes; ++i) REQUIRE(client->publish("tick", "x").ok());
  for (int i = 0; i < kSubscriptions; ++i)
    rooms.push_back(subscribed(*client, "room." + std::to_string(i), [](const MessageView&) {}));
  for (int i = 0; i < kRequests; ++i)
    REQUIRE(client->request("nobody", "x", kLong, [&](Result<MessageView>) { ++answered; }).ok());
  CHECK(got == 0);
  reactor.release();
  REQUIRE(client->flush(kLong).ok());
  CHECK(got == kPublishes);
  CHECK(answered == kRequests);
}

// A quarter of `max_pending` each, with what a call itself takes.
Options room_for_three() {
  Options options = local_options();
  options.max_pending = 64 * 1024;
  options.max_payload = 16 * 1024;
  return options;
}

// A wake that is lost is a publish that is refused.
TEST_CASE("a call that finds no room waits for it, and is woken when there is some" *
          in_process()) {
  ThreadsWorld world(1, room_for_three());
  auto client = world.client();
  BusyReactor reactor(world);
  const std::string large(16 * 1024, 'x');
  std::atomic<int> sent{0};
  for (int round = 0; round < 100; ++round) {
    sent = 0;
    reactor.hold();
    std::thread later([&] {
      while (sent < 3) std::this_thread::yield();
      reactor.release();
    });
    for (; sent < 5; ++sent) CHECK(client->publish("nobody", large).ok());
    later.join();
    REQUIRE(client->flush(kLong).ok());
  }
}

TEST_CASE("a call waits for room no longer than its own timeout" * in_process()) {
  ThreadsWorld world(1, room_for_three());
  auto client = world.client();
  BusyReactor reactor(world);
  reactor.hold();
  const std::string large(16 * 1024, 'x');
  for (int i = 0; i < 3; ++i) REQUIRE(client->publish("nobody", large).ok());
  const auto late = client->request("nobody", large, milliseconds(1));
  CHECK(late.error().code == Errc::slow_consumer);
  CHECK(std::string_view(late.error().where) == "Client::request");
  CHECK(client->flush(milliseconds(1)).error().code == Errc::timeout);
  // There was none for a moment only: others still wait for it.
  std::thread other([&] { CHECK(client->publish("nobody", large).ok()); });
  reactor.release();
  other.join();
}

int publishes_until_refused(Client& client) {
  const std::string large(16 * 1024, 'x');
  int taken = 0;
  Result<void> result;
  while (taken < 100 && (result = client.publish("nobody", large)).ok()) ++taken;
  CHECK(result.error().code == Errc::slow_consumer);
  return taken;
}

TEST_CASE("no call waits for room where that could hold up a reactor" * in_process()) {
  ThreadsWorld world(1, room_for_three());
  auto client = world.client();
  BusyReactor reactor(world);
  reactor.hold();
  SUBCASE("in a callback of another server") {
    ThreadsWorld other(1);
    auto there = other.client();
    Tally done;
    const Subscription sub = subscribed(*there, "fill", [&](const MessageView&) {
      CHECK(publishes_until_refused(*client) == 3);
      done.add();
    });
    publish(*there, "fill", "");
    CHECK(done.reaches(1));
  }
  SUBCASE("on a thread that drives another server") {
    const PollHost other(local_options());
    CHECK(publishes_until_refused(*client) == 3);
  }
}

TEST_CASE("a subscription that was flushed misses nothing published after it anywhere") {
  ThreadsWorld world(2);
  auto pair = world.clients(2);
  for (int i = 0; i < 50; ++i) {
    const std::string subject = "fence." + std::to_string(i);
    bool got = false;
    const Subscription sub = subscribed(*pair[0], subject, [&](const MessageView&) { got = true; });
    REQUIRE(pair[0]->flush(kLong).ok());
    publish(*pair[1], subject, "x");
    REQUIRE(pair[1]->flush(kLong).ok());
    REQUIRE(pair[0]->flush(kLong).ok());
    CHECK(got);
  }
}

TEST_CASE(
    "a payload of 64 KiB that is handed over is read where it lies, by subscribers on every "
    "reactor" *
    in_process()) {
  constexpr size_t kSize = 64 * 1024;
  ThreadsWorld world(4);
  auto receivers = world.clients(4);
  auto sender = world.client();
  struct Owner {
    std::string bytes = std::string(kSize, 'p');
    std::atomic<int> released{0};
  } owner;
  std::atomic<int> same{0}, other{0};
  std::vector<Subscription> subs;
  for (auto& receiver : receivers) {
    subs.push_back(subscribed(*receiver, "big", [&](const MessageView& message) {
      const bool there =
          message.payload.data() == owner.bytes.data() && message.payload.size() == kSize;
      ++(there ? same : other);
      if (owner.released != 0) ++other;
    }));
    REQUIRE(receiver->flush(kLong).ok());
  }
  Payload payload = Payload::adopt(
      owner.bytes.data(), kSize, [](void* o) { ++static_cast<Owner*>(o)->released; }, &owner);
  SUBCASE("alone") { REQUIRE(sender->publish("big", std::move(payload)).ok()); }
  SUBCASE("with headers") {
    Headers headers;
    REQUIRE(headers.add("a", "b").ok());
    REQUIRE(sender->publish("big", headers, std::move(payload)).ok());
  }
  REQUIRE(sender->flush(kLong).ok());
  for (auto& receiver : receivers) REQUIRE(receiver->flush(kLong).ok());
  CHECK(same == 4);
  CHECK(other == 0);
  world.server->stop();
  CHECK(owner.released == 1);
}

TEST_CASE("payloads are given back exactly once, whatever becomes of them") {
  std::atomic<int> released{0};
  const auto payload = [&](const std::string& bytes) {
    return Payload::adopt(
        bytes.data(), bytes.size(), [](void* n) { ++*static_cast<std::atomic<int>*>(n); },
        &released);
  };
  const std::string small(10, 's'), large(100'000, 'l');
  int taken = 0;
  {
    ThreadsWorld world(2);
    auto pair = world.clients(2);
    const Subscription sub = subscribed(*pair[0], "a", [](const MessageView&) {});
    REQUIRE(pair[0]->flush(kLong).ok());
    for (const std::string* bytes : {&small, &large})
      for (const char* subject : {"a", "nobody", "not valid"}) {
        taken += pair[1]->publish(subject, payload(*bytes)).ok() ? 1 : 0;
        taken += 0;
      }
    CHECK(taken == 4);
    // Some are still in the ring when the server ends.
  }
  CHECK(released == 6);
}

TEST_CASE("a thread waits for its reply; another one answers") {
  ThreadsWorld world(2);
  auto pair = world.clients(2);
  const Subscription answers = subscribed(*pair[1], "ask", [&](const MessageView& message) {
    CHECK(pair[1]->respond(message, "re " + std::string(message.payload)).ok());
  });
  const Subscription silent = subscribed(*pair[1], "silent", [](const MessageView&) {});
  REQUIRE(pair[1]->flush(kLong).ok());
  for (int i = 0; i < 200; ++i) {
    const std::string n = std::to_string(i);
    auto reply = pair[0]->request("ask", n, kLong);
    REQUIRE(reply.ok());
    CHECK(reply.value()->payload == "re " + n);
  }
  CHECK(pair[0]->request("nobody", "", kLong).error().code == Errc::no_responders);
  CHECK(pair[0]->request("silent", "", milliseconds(1)).error().code == Errc::timeout);
}

TEST_CASE("a client may be made and used before the server starts") {
  Options options = room_for_three();
  auto server = made(std::move(options));
  auto connected = server->connect();
  REQUIRE(connected.ok());
  auto client = std::move(connected).value();
  Tally tally;
  const Subscription sub = subscribed(*client, "early", [&](const MessageView&) { tally.add(); });
  REQUIRE(client->publish("early", "bird").ok());
  CHECK(client->flush(milliseconds(1)).error().code == Errc::timeout);
  SUBCASE("and does not wait for room until then") { CHECK(publishes_until_refused(*client) == 3); }
  SUBCASE("and runs then") {
    REQUIRE(server->start().ok());
    CHECK(client->flush(kLong).ok());
    CHECK(tally.reaches(1));
  }
  SUBCASE("and is closed if that never happens") {
    server.reset();
    CHECK(client->publish("early", "x").error().code == Errc::closed);
  }
}

TEST_CASE("close() waits for the callback that runs, and none comes after it") {
  ThreadsWorld world(2);
  auto pair = world.clients(2);
  for (int i = 0; i < 100; ++i) {
    // What the callback touches is gone right after close().
    auto alive = std::make_unique<std::atomic<uint64_t>>(1);
    Tally started;
    Subscription sub = subscribed(*pair[0], "a", [&, flag = alive.get()](const MessageView&) {
      flag->fetch_add(1);
      started.add();
      flag->fetch_add(1);
    });
    REQUIRE(pair[0]->flush(kLong).ok());
    for (int n = 0; n < 20; ++n) publish(*pair[1], "a", "x");
    if (i % 2 == 0) REQUIRE(started.reaches(1));
    sub.close();
    alive.reset();
  }
}

TEST_CASE("what a subscription got is decided in the order of its client's calls") {
  constexpr int kRounds = 500;
  ThreadsWorld world(2);
  auto pair = world.clients(2);
  Tally heard;
  std::atomic<int> once{0};
  const auto other = pair[1]->subscribe("job", "q", [&](const MessageView&) { heard.add(); });
  REQUIRE(other.ok());
  REQUIRE(pair[1]->flush(kLong).ok());
  for (int i = 0; i < kRounds; ++i) {
    auto member = pair[0]->subscribe("job", "q", [](const MessageView&) {});
    REQUIRE(member.ok());
    member.value().close();
    publish(*pair[0], "job", "for the other");
    Subscription first = subscribed(*pair[0], "one", [&](const MessageView&) { ++once; });
    first.close_after(1);
    for (int n = 0; n < 3; ++n) publish(*pair[0], "one", "x");
    REQUIRE(pair[0]->flush(kLong).ok());
  }
  CHECK(heard.reaches(kRounds));
  CHECK(once == kRounds);
}

TEST_CASE("callbacks on two reactors may close each other's subscription and client") {
  ThreadsWorld world(2);
  auto pair = world.clients(2);
  std::array<Subscription, 2> subs;
  std::atomic<int> inside{0};
  Tally closed;
  for (size_t i = 0; i < 2; ++i)
    subs[i] = subscribed(*pair[i], "own." + std::to_string(i), [&, i](const MessageView&) {
      // Each is in its callback when the other closes it.
      for (++inside; inside < 2;) std::this_thread::yield();
      subs[1 - i].close();
      pair[1 - i]->close();
      closed.add();
    });
  for (size_t i = 0; i < 2; ++i) publish(*pair[i], "own." + std::to_string(i), "x");
  REQUIRE(closed.reaches(2));
}

TEST_CASE("a client that closes has no callback running, and what it published still goes out") {
  ThreadsWorld world(2);
  auto receiver = world.client();
  Tally arrived;
  const Subscription sub =
      subscribed(*receiver, "last", [&](const MessageView&) { arrived.add(); });
  REQUIRE(receiver->flush(kLong).ok());
  for (size_t i = 0; i < 50; ++i) {
    auto client = world.client();
    auto alive = std::make_unique<std::atomic<int>>(0);
    Subscription own =
        subscribed(*client, "own", [flag = alive.get()](const MessageView&) { ++*flag; });
    for (int n = 0; n < 10; ++n) publish(*client, "own", "x");
    publish(*client, "last", "word");
    client->close();
    alive.reset();
    CHECK(client->closed());
    CHECK(arrived.reaches(i + 1));
  }
}

TEST_CASE(
    "clients come and go on many threads while messages flow, and the server stops among them" *
    in_process()) {
  ThreadsWorld world(2);
  std::atomic<bool> over{false};
  std::atomic<uint64_t> heard{0};
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t)
    threads.emplace_back([&, t] {
      for (int round = 0; !over; ++round) {
        auto made = world.server->connect();
        if (!made.ok()) {
          CHECK(made.error().code == Errc::closed);
          return;
        }
        auto client = std::move(made).value();
        auto sub =
            client->subscribe("t.*", t % 2 == 0 ? "" : "group", [&](const MessageView& message) {
              heard += message.payload.size();
              if (!message.reply.empty()) (void)client->respond(message, "yes");
            });
        for (int n = 0; n < 50; ++n)
          (void)client->publish("t." + std::to_string(t), std::string(size_t(n) * 100, 'x'));
        (void)client->request("t.0", "?", milliseconds(1000));
        if (round % 3 == 0) (void)client->flush(milliseconds(1000));
        if (round % 2 == 0 && sub.ok()) sub.value().close();
      }
    });
  while (heard < 1'000'000) std::this_thread::yield();
  SUBCASE("stop() while they are at it") { world.server->stop(); }
  SUBCASE("when they are through") {}
  over = true;
  for (std::thread& thread : threads) thread.join();
  world.server.reset();
}

}  // namespace client_threads_test
