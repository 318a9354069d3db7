// Proves a Client that several threads use at once: nothing is lost, each thread's calls keep their order,
// and no thread waits for another one's answer. For TSan as much as for the checks.
#include <doctest/doctest.h>

#include <array>
#include <atomic>
#include <charconv>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "tests/server/client_world.h"

namespace client_sharing_test {

using namespace pipit;
using namespace pipit::test;

namespace {

constexpr int kThreads = 8;

void on_threads(const std::function<void(int thread)>& work) {
  std::vector<std::thread> threads;
  for (int t = 0; t < kThreads; ++t) threads.emplace_back(work, t);
  for (std::thread& thread : threads) thread.join();
}

int number_in(std::string_view text) {
  int number = -1;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

}  // namespace

TEST_CASE("what several threads publish through one client arrives whole, in each one's order") {
  constexpr int kEach = 2'000;
  ThreadsWorld world(2);
  auto pair = world.clients(2);
  std::array<int, kThreads> next{};
  int wrong = 0;
  const Subscription sub = subscribed(*pair[0], "from.*", [&](const MessageView& message) {
    const int thread = number_in(message.subject.substr(5)), number = number_in(message.payload);
    const size_t at = message.payload.find(' ');
    const bool whole = message.payload.substr(at + 1) == std::string(size_t(number) % 100, 'x');
    if (number != next.at(static_cast<size_t>(thread))++ || !whole) ++wrong;
  });
  REQUIRE(pair[0]->flush(kLong).ok());
  std::atomic<int> refused{0};
  on_threads([&](int t) {
    const std::string subject = "from." + std::to_string(t);
    for (int n = 0; n < kEach; ++n) {
      const std::string text = std::to_string(n) + ' ' + std::string(size_t(n) % 100, 'x');
      const bool sent = n % 10 == 0 ? pair[1]->publish(subject, Payload::copy(text)).ok()
                                    : pair[1]->publish(subject, text).ok();
      if (!sent) ++refused;
    }
  });
  REQUIRE(pair[1]->flush(kLong).ok());
  REQUIRE(pair[0]->flush(kLong).ok());
  CHECK(refused == 0);
  CHECK(wrong == 0);
  for (const int count : next) CHECK(count == kEach);
}

TEST_CASE("threads request, subscribe, flush and unsubscribe through one client at once") {
  ThreadsWorld world(2);
  auto pair = world.clients(2);
  const Subscription answers = subscribed(*pair[1], "ask", [&](const MessageView& message) {
    (void)pair[1]->respond(message, message.payload);
  });
  REQUIRE(pair[1]->flush(kLong).ok());
  std::atomic<int> wrong{0};
  on_threads([&](int t) {
    for (int n = 0; n < 50; ++n) {
      const std::string text = std::to_string(t) + '.' + std::to_string(n);
      const auto reply = pair[0]->request("ask", text, kLong);
      if (!reply.ok() || reply.value()->payload != text) ++wrong;
      std::atomic<int> heard{0};
      auto own = pair[0]->subscribe("own." + text, "", [&](const MessageView&) { ++heard; });
      if (!own.ok() || !pair[0]->publish("own." + text, "x").ok() || !pair[0]->flush(kLong).ok())
        ++wrong;
      if (heard != 1) ++wrong;
    }
  });
  CHECK(wrong == 0);
}

TEST_CASE("calls of other threads go on while one waits for its reply") {
  ThreadsWorld world(1);
  auto server = world.client(), client = world.client();
  std::string inbox;
  Tally asked;
  const Subscription sub = subscribed(*server, "ask", [&](const MessageView& message) {
    inbox = message.reply;
    asked.add();
  });
  REQUIRE(server->flush(kLong).ok());
  std::thread first([&] { CHECK(client->request("ask", "", kLong).ok()); });
  REQUIRE(asked.reaches(1));  // so the first one is waiting in its call
  CHECK(client->publish("a", "x").ok());
  CHECK(client->subscribe("a", "", [](const MessageView&) {}).ok());
  CHECK(client->request("nobody", "", kLong).error().code == Errc::no_responders);
  CHECK(client->flush(kLong).ok());
  CHECK(client->publish(inbox, "answer").ok());
  first.join();
}

TEST_CASE("a payload is given back without a lock that another thread's call needs") {
  struct Owner {
    std::mutex mutex;  // the program's own
    std::atomic<int> released{0};
  } owner;
  ThreadsWorld world(1);
  auto client = world.client();
  const std::string bytes = "small";
  std::atomic<int> refused{0};
  on_threads([&](int t) {
    for (int n = 0; n < 500; ++n) {
      if (t % 2 == 0) {
        const std::lock_guard lock(owner.mutex);
        if (!client->publish("a", bytes).ok()) ++refused;
        continue;
      }
      const auto release = [](void* context) {
        auto& of = *static_cast<Owner*>(context);
        const std::lock_guard lock(of.mutex);
        ++of.released;
      };
      auto payload = Payload::adopt(bytes.data(), bytes.size(), release, &owner);
      if (!client->publish("a", std::move(payload)).ok()) ++refused;
    }
  });
  CHECK(refused == 0);
  CHECK(owner.released == kThreads / 2 * 500);
}

TEST_CASE("threads that subscribe at once stay within the limit together" * in_process()) {
  Options options = local_options();
  options.max_subscriptions = 100;
  ThreadsWorld world(1, options);
  auto client = world.client();
  std::atomic<int> taken{0};
  std::array<std::vector<Subscription>, kThreads> subscriptions;
  on_threads([&](int t) {
    for (int n = 0; n < 50; ++n) {
      auto made = client->subscribe("a", "", [](const MessageView&) {});
      if (!made.ok()) continue;
      ++taken;
      subscriptions[static_cast<size_t>(t)].push_back(std::move(made).value());
    }
  });
  CHECK(taken == 100);
}

TEST_CASE("each of the threads that close at once waits for the callback that runs") {
  Tally entered, closing;
  std::atomic<bool> runs{false};
  ThreadsWorld world(1);
  const auto client = world.client();
  Subscription subscription = subscribed(*client, "a", [&](const MessageView&) {
    runs = true;
    entered.add();
    (void)closing.reaches(kThreads);
    runs = false;
  });
  std::function<void()> close;
  SUBCASE("the client") {
    close = [&] { client->close(); };
  }
  SUBCASE("one subscription") {
    close = [&] { subscription.close(); };
  }
  publish(*client, "a", "x");
  REQUIRE(entered.reaches(1));
  std::atomic<int> early{0};
  on_threads([&](int) {
    closing.add();
    close();
    if (runs) ++early;
  });
  CHECK(early == 0);
}

}  // namespace client_sharing_test
