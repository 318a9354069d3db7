// Proves when a request of a client in the process ends: not before its timeout, with the reply
// where there is one, and with an error when the server stops; once each.
#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "pipit/client.h"
#include "pipit/key_value.h"
#include "tests/server/client_world.h"

namespace client_requests_test {

using namespace pipit;
using namespace pipit::test;
using std::chrono::milliseconds;
using Steady = std::chrono::steady_clock;

// The server is awake, since the program just used it, and its last turn was long ago.
TEST_CASE("a request has all of its time, however rarely its host polls") {
  constexpr milliseconds kPause{60}, kTimeout{40};
  PollHost host(local_options());
  const auto client = std::move(host.server->connect()).value();
  const auto pause = [&] {
    REQUIRE(client->publish("wake", "up").ok());
    std::this_thread::sleep_for(kPause);
  };
  const Deadline deadline(kPatience);
  Errc code = Errc::ok;
  bool ended = false;

  const Subscription silent = subscribed(*client, "silent", [](const MessageView&) {});
  pause();
  const auto begin = Steady::now();
  Steady::time_point end;
  REQUIRE(client
              ->request("silent", "", kTimeout,
                        [&](Result<MessageView> reply) {
                          end = Steady::now();
                          code = reply.ok() ? Errc::ok : reply.error().code;
                          ended = true;
                        })
              .ok());
  while (!ended && !deadline.passed()) host.run_a_little(deadline);
  CHECK(code == Errc::timeout);
  CHECK(end - begin >= kTimeout);

  // Who answers gets to run when the timeout is over already, and answers in that poll().
  const Subscription answers = subscribed(*client, "ask", [&](const MessageView& message) {
    CHECK(client->respond(message, "yes").ok());
  });
  std::string got;
  REQUIRE(client
              ->request("ask", "", milliseconds(1),
                        [&](Result<MessageView> reply) {
                          got = reply.ok() ? std::string(reply.value().payload) : "none in time";
                        })
              .ok());
  std::this_thread::sleep_for(milliseconds(5));
  while (got.empty() && !deadline.passed()) host.run_a_little(deadline);
  CHECK(got == "yes");
}

TEST_CASE("a server that stops tells every open request, also of clients that it never met") {
  Options options = local_options();
  options.reactors = 2;
  auto server = made(options);
  std::vector<std::unique_ptr<Client>> clients;
  std::atomic<int> told{0}, answered{0};
  for (int i = 0; i < 4; ++i) {
    clients.push_back(std::move(server->connect()).value());
    for (int n = 0; n < 3; ++n)
      REQUIRE(clients.back()
                  ->request("a", "", kLong,
                            [&](Result<MessageView> reply) { ++(reply.ok() ? answered : told); })
                  .ok());
  }
  SUBCASE("stopped") { server->stop(); }
  SUBCASE("destroyed") { server.reset(); }
  CHECK(told == 12);
  CHECK(answered == 0);
}

TEST_CASE("a request that is refused may publish in its callback, and is told once" *
          in_process()) {
  Options options = local_options();
  options.max_subscriptions = 1;
  ThreadsWorld world(1, options);
  auto client = world.client();
  const Subscription only = subscribed(*client, "a", [](const MessageView&) {});
  Tally told;
  std::atomic<int> other{0};
  for (int n = 0; n < 3; ++n)
    REQUIRE(client
                ->request("a", "", kLong,
                          [&](Result<MessageView> reply) {
                            if (reply.ok() || reply.error().code != Errc::exhausted) ++other;
                            CHECK(client->publish("b", "x").ok());
                            told.add();
                          })
                .ok());
  CHECK(told.reaches(3));
  world.server->stop();
  CHECK(other == 0);
  CHECK_FALSE(told.count() > 3);
}

TEST_CASE("a request that was taken while the server stops is told so, once" * in_process()) {
  for (int round = 0; round < 15; ++round) {
    ThreadsWorld world(2);
    auto service = world.client();
    const Subscription silent = subscribed(*service, "silent", [](const MessageView&) {});
    REQUIRE(service->flush(kLong).ok());
    std::atomic<uint64_t> taken{0}, told{0};
    std::vector<std::thread> threads;
    auto clients = world.clients(2);
    for (auto& client : clients)
      threads.emplace_back([&] {
        for (;;) {
          const auto asked =
              client->request("silent", "", kLong, [&](Result<MessageView>) { ++told; });
          if (asked.ok())
            ++taken;
          else if (asked.error().code == Errc::closed)
            return;
        }
      });
    while (taken < 200) std::this_thread::yield();
    world.server->stop();
    for (std::thread& thread : threads) thread.join();
    CHECK(told == taken);
  }
}

// Whether this library has it or not.
TEST_CASE("on a server without JetStream calls for streams and buckets say so") {
  ThreadsWorld world(1);
  const auto client = world.client();
  JetStream js(*client);
  const auto is_off = [](const auto& result) {
    return result.error().code == Errc::not_built &&
           result.error().text.find("without JetStream") != std::string::npos;
  };
  StreamConfig stream;
  stream.name = "S";
  CHECK(is_off(js.create_stream(stream)));
  CHECK(is_off(js.fetch("S", "c", 1, kLong)));
  CHECK(is_off(KeyValue::open(js, "B")));
  std::promise<Errc> end;
  const auto consuming = js.consume(
      "S", "c", [](const MessageView&) {}, [&](const Error& error) { end.set_value(error.code); });
  // Over a socket only the server's answer tells.
  CHECK((by_socket() ? end.get_future().get() == Errc::not_built : is_off(consuming)));
  if (!by_socket()) CHECK(is_off(js.publish("s", "")));
}

}  // namespace client_requests_test
