// Proves what callbacks of clients in the process may do: publish much, answer while another thread
// uses their client, and close what belongs to another server; and how often they are called.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "pipit/client.h"
#include "server/threads/callback_scope.h"
#include "tests/server/client_world.h"

namespace client_callbacks_test {

using namespace pipit;
using namespace pipit::test;

TEST_CASE("a callback may publish as much to another reactor as to its own") {
  constexpr size_t kCount = 20'000;
  ThreadsWorld world(2);
  auto pair = world.clients(2);
  size_t heard = 0, refused = 0;
  const Subscription all = subscribed(*pair[1], "n", [&](const MessageView&) { ++heard; });
  Tally done;
  const Subscription start = subscribed(*pair[0], "start", [&](const MessageView&) {
    for (size_t n = 0; n < kCount; ++n) refused += pair[0]->publish("n", "x").ok() ? 0 : 1;
    done.add();
  });
  for (auto& client : pair) REQUIRE(client->flush(kLong).ok());
  publish(*pair[0], "start", "");
  REQUIRE(done.reaches(1));
  for (auto& client : pair) REQUIRE(client->flush(kLong).ok());
  CHECK(refused == 0);
  CHECK(heard == kCount);
}

TEST_CASE("what a callback publishes to a reactor that takes nothing is bounded by max_pending" *
          in_process()) {
  Options options = local_options();
  options.max_pending = 256 * 1024;
  options.max_payload = 1024;
  ThreadsWorld world(2, options);
  auto pair = world.clients(2);
  std::atomic<bool> over{false};
  Tally busy, done;
  const Subscription stuck = subscribed(*pair[1], "stuck", [&](const MessageView&) {
    busy.add();
    while (!over) std::this_thread::yield();
  });
  std::atomic<size_t> heard{0};
  const Subscription all = subscribed(*pair[1], "n", [&](const MessageView&) { ++heard; });
  size_t taken = 0;
  Errc why = Errc::ok;
  const Subscription start = subscribed(*pair[0], "start", [&](const MessageView&) {
    while (why == Errc::ok) {
      auto result = pair[0]->publish("n", "x");
      if (result.ok())
        ++taken;
      else
        why = result.error().code;
    }
    done.add();
  });
  for (auto& client : pair) REQUIRE(client->flush(kLong).ok());
  publish(*pair[0], "stuck", "");
  REQUIRE(busy.reaches(1));
  publish(*pair[0], "start", "");
  REQUIRE(done.reaches(1));
  CHECK(why == Errc::slow_consumer);
  CHECK(taken > 1'100);
  CHECK(taken < 10'000);
  over = true;
}

TEST_CASE("a callback may answer however much another thread publishes through its client" *
          in_process()) {
  constexpr size_t kCount = 60, kWaiting = 20'000;
  Options options = local_options();
  options.max_pending = 1024 * 1024;  // room for 7,000 of its calls
  ThreadsWorld world(1, options);
  ClientOptions mute;
  mute.echo = false;
  auto client = std::move(world.server->connect(mute)).value(), asking = world.client();
  // The reactor takes longer for a message than that thread, though nobody gets one.
  std::vector<Subscription> noise;
  for (int n = 0; n < 20; ++n)
    noise.push_back(subscribed(*client, "noise", [](const MessageView&) {}));
  std::atomic<size_t> refused{0};
  const Subscription answers = subscribed(*client, "ask", [&](const MessageView& message) {
    if (!client->respond(message, "yes").ok()) ++refused;
  });
  REQUIRE(client->flush(kLong).ok());
  std::atomic<bool> over{false};
  Tally full;  // from then on that thread waits for room
  std::thread busy([&] {
    for (size_t n = 0; !over; ++n) {
      (void)client->publish("noise", "x");
      if (n == kWaiting) full.add();
    }
  });
  CHECK(full.reaches(1));
  Tally answered;
  size_t asked = 0;
  const Deadline deadline(kPatience);
  while (asked < kCount && !deadline.passed())
    if (asking->request("ask", "", kLong, [&](Result<MessageView>) { answered.add(); }).ok())
      ++asked;
  CHECK((refused > 0 || answered.reaches(asked)));
  over = true;
  busy.join();
  CHECK(refused == 0);
}

TEST_CASE("however much another thread has published, a turn takes some of it and ends") {
  constexpr size_t kCount = 10'000;
  PollHost host(local_options());
  const auto client = std::move(host.server->connect()).value();
  size_t got = 0;
  const Subscription sub = subscribed(*client, "n", [&](const MessageView&) { ++got; });
  std::thread([&] {
    for (size_t n = 0; n < kCount; ++n) publish(*client, "n", "x");
  }).join();
  size_t most = 0;
  const Deadline deadline(kPatience);
  while (got < kCount && !deadline.passed()) {
    const size_t before = got;
    CHECK(host.server->poll().ok());
    most = std::max(most, got - before);
  }
  CHECK(got == kCount);
  CHECK(most < kCount / 2);
}

TEST_CASE("callbacks on two servers may close each other's subscription and client") {
  std::array<ThreadsWorld, 2> worlds{ThreadsWorld(1), ThreadsWorld(1)};
  std::array<std::unique_ptr<Client>, 2> pair{worlds[0].client(), worlds[1].client()};
  std::array<Subscription, 2> subs;
  std::atomic<int> inside{0};
  Tally closed;
  for (size_t i = 0; i < 2; ++i)
    subs[i] = subscribed(*pair[i], "own", [&, i](const MessageView&) {
      // Each is in its callback when the other closes it.
      for (++inside; inside < 2;) std::this_thread::yield();
      subs[1 - i].close();
      pair[1 - i]->close();
      closed.add();
    });
  for (auto& client : pair) publish(*client, "own", "x");
  REQUIRE(closed.reaches(2));
}

TEST_CASE("callbacks on two servers may stop each other's server" * in_process()) {
  std::array<ThreadsWorld, 2> worlds{ThreadsWorld(1), ThreadsWorld(1)};
  std::array<std::unique_ptr<Client>, 2> pair{worlds[0].client(), worlds[1].client()};
  std::array<Subscription, 2> subs;
  std::atomic<int> inside{0};
  Tally stopped;
  for (size_t i = 0; i < 2; ++i)
    subs[i] = subscribed(*pair[i], "own", [&, i](const MessageView&) {
      for (++inside; inside < 2;) std::this_thread::yield();
      worlds[1 - i].server->stop();
      stopped.add();
    });
  for (auto& client : pair) publish(*client, "own", "x");
  REQUIRE(stopped.reaches(2));
  for (ThreadsWorld& world : worlds) world.server->stop();
  for (auto& client : pair) CHECK(client->closed());
}

TEST_CASE("a client is closed by a reload though a callback owns it") {
  Options options = local_options();
  options.reactors = 0;
  options.authorization.user = "ann";
  options.authorization.password = "secret";
  PollHost host(options);
  ClientOptions ann;
  ann.user = "ann";
  ann.password = "secret";
  auto made = host.server->connect(ann);
  REQUIRE(made.ok());
  std::shared_ptr<Client> client = std::move(made).value();
  const std::weak_ptr<Client> there = client;
  Subscription owner = subscribed(*client, "a", [client](const MessageView&) {});
  client.reset();
  REQUIRE(host.server->poll().ok());
  // The reactor closes the client in the turn in which it hears of this.
  std::thread([&] {
    const CallbackScope scope;  // in a callback, close() leaves the destruction to the reactor
    owner.close();
  }).join();
  CHECK_FALSE(there.expired());
  options.authorization.user = "ben";
  REQUIRE(host.server->reload(options).ok());
  const Deadline deadline(kPatience);
  while (!there.expired() && !deadline.passed()) host.run_a_little(deadline);
  CHECK(there.expired());
}

TEST_CASE("a client goes with the callback that owns it, whatever it still has to do") {
  for (const bool is_known : {false, true}) {  // to the reactor
    PollHost host(local_options());
    auto made = host.server->connect();
    REQUIRE(made.ok());
    std::shared_ptr<Client> client = std::move(made).value();
    const std::weak_ptr<Client> there = client;
    Subscription owner;
    std::thread([&] { owner = subscribed(*client, "a", [client](const MessageView&) {}); }).join();
    if (is_known) host.run_a_little(Deadline(kPatience));
    std::thread([&] {
      publish(*client, "b", "x");
      client.reset();
      owner.close();
    }).join();
    const Deadline deadline(kPatience);
    while (!there.expired() && !deadline.passed()) host.run_a_little(deadline);
    CHECK(there.expired());
    CHECK(host.server->connect().ok());
  }
}

TEST_CASE("close_after() bounds the calls, though more messages wait") {
  PollHost host(local_options());
  const auto client = std::move(host.server->connect()).value();
  const auto publish_and_run = [&] {
    for (int n = 0; n < 5; ++n) REQUIRE(client->publish("busy", "x").ok());
    do REQUIRE(host.server->poll().ok());
    while (host.server->timeout().count() == 0);
  };
  size_t calls = 0;
  Subscription sub = subscribed(*client, "busy", [&](const MessageView&) {
    if (++calls == 3) sub.close_after(3);
  });
  SUBCASE("asked by its callback") {
    publish_and_run();
    CHECK(calls == 3);
  }
  SUBCASE("asked before the first call") {
    for (int n = 0; n < 5; ++n) REQUIRE(client->publish("busy", "x").ok());
    sub.close_after(1);
    publish_and_run();
    CHECK(calls == 1);
  }
  publish_and_run();
  CHECK((calls == 1 || calls == 3));
}

TEST_CASE("a client whose callbacks are too slow gets the newest message of each subject" *
          in_process()) {
  constexpr size_t kCount = 20'000, kSubjects = 10;
  Options options = local_options();
  options.max_pending = 2'000'000;
  options.max_payload = 10'000;
  ThreadsWorld world(1, options);
  ClientOptions rules;
  rules.slow_consumer = {{"a..b", SlowConsumer::keep_newest}};
  CHECK(world.server->connect(rules).error().code == Errc::invalid_argument);
  rules.slow_consumer = {{"price.*", SlowConsumer::keep_newest}};
  const auto slow = std::move(world.server->connect(rules)).value();
  const auto busy = std::move(world.server->connect({})).value();
  std::array<size_t, kSubjects> last{};
  size_t heard = 0, disordered = 0, refused = 0;
  Tally done;
  const Subscription prices = subscribed(*slow, "price.*", [&](const MessageView& message) {
    size_t& before = last[static_cast<size_t>(message.subject.back() - '0')];
    const size_t now = std::stoul(std::string(message.payload));
    disordered += now > before ? 0 : 1;
    before = now;
    ++heard;
  });
  // No other callback runs meanwhile.
  const Subscription start = subscribed(*busy, "start", [&](const MessageView&) {
    for (size_t n = 1; n <= kCount; ++n)
      refused += busy->publish("price." + std::to_string(n % kSubjects),
                               std::to_string(n) + std::string(100, ' '))
                         .ok()
                     ? 0
                     : 1;
    done.add();
  });
  for (const auto& client : {slow.get(), busy.get()}) REQUIRE(client->flush(kLong).ok());
  publish(*busy, "start", "");
  REQUIRE(done.reaches(1));
  REQUIRE(slow->flush(kLong).ok());
  CHECK(refused == 0);
  CHECK(disordered == 0);
  CHECK(heard < kCount);
  for (size_t i = 0; i < kSubjects; ++i) CHECK(last[i] == kCount - (kSubjects - i) % kSubjects);
}

TEST_CASE("slow callbacks get the newest from a steady publisher on another reactor" *
          in_process()) {
  constexpr size_t kSubjects = 50;
  ThreadsWorld world(2);
  ClientOptions rules;
  rules.slow_consumer = {{"price.*", SlowConsumer::keep_newest}};
  const auto slow = std::move(world.server->connect(rules)).value();
  const auto market = world.client();
  std::array<std::atomic<size_t>, kSubjects> last{};
  std::atomic<size_t> published = 0;
  Tally gaps;
  const Subscription prices = subscribed(*slow, "price.*", [&](const MessageView& message) {
    const size_t number = std::stoul(std::string(message.payload));
    if (number > last[number % kSubjects].exchange(number) + kSubjects) gaps.add();
    std::this_thread::sleep_for(std::chrono::milliseconds(1));  // its work
  });
  REQUIRE(slow->flush(kLong).ok());
  const std::jthread publisher([&](const std::stop_token& stop) {
    for (size_t n = 1; !stop.stop_requested(); ++n) {
      publish(*market, "price." + std::to_string(n % kSubjects), std::to_string(n));
      if (n % kSubjects == 0 && market->flush(kLong).ok()) published = n;
    }
  });
  REQUIRE(gaps.reaches(1));
  // Messages keep waiting, but a flush only waits for those that were published before it.
  const size_t before = published;
  REQUIRE(slow->flush(kLong).ok());
  for (const std::atomic<size_t>& number : last) CHECK(number + kSubjects > before);
}

TEST_CASE("messages that may be dropped still arrive while others keep a slow client busy" *
          in_process()) {
  ThreadsWorld world(1);
  ClientOptions rules;
  rules.slow_consumer = {{"price.*", SlowConsumer::keep_newest}};
  const auto slow = std::move(world.server->connect(rules)).value();
  Tally jobs, prices;
  const Subscription of_prices =
      subscribed(*slow, "price.*", [&](const MessageView&) { prices.add(); });
  // Each job is followed by another one, so the inbox is never empty.
  const Subscription of_jobs = subscribed(*slow, "job", [&](const MessageView&) {
    std::this_thread::sleep_for(std::chrono::milliseconds(2));  // its work
    jobs.add();
    (void)slow->publish("job", "");
  });
  for (int job = 0; job < 3; ++job) publish(*slow, "job", "");
  // The jobs take longer than CallbackPace allows in any turn, so the client now counts as slow.
  REQUIRE(jobs.reaches(600));
  for (int n = 0; n < 20; ++n) publish(*slow, "price." + std::to_string(n), "");
  REQUIRE(slow->flush(kLong).ok());
  CHECK(prices.count() == 20);
}

TEST_CASE("a slow client that drains a subscription gets the messages that wait" * in_process()) {
  constexpr size_t kCount = 3000;
  ThreadsWorld world(1, local_options());
  ClientOptions rules;
  rules.slow_consumer = {{"price.*", SlowConsumer::keep_newest}};
  const auto slow = std::move(world.server->connect(rules)).value();
  const auto busy = std::move(world.server->connect({})).value();
  size_t heard = 0;
  Tally drained;
  Subscription prices = subscribed(*slow, "price.*", [&](const MessageView&) { ++heard; });
  const Subscription start = subscribed(*busy, "start", [&](const MessageView&) {
    for (size_t n = 0; n < kCount; ++n)
      publish(*busy, "price." + std::to_string(n), std::string(200, ' '));
    CHECK(prices.drain([&] { drained.add(); }).ok());
  });
  for (const auto& client : {slow.get(), busy.get()}) REQUIRE(client->flush(kLong).ok());
  publish(*busy, "start", "");
  REQUIRE(drained.reaches(1));
  CHECK(heard == kCount);
}

}  // namespace client_callbacks_test
