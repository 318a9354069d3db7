// Proves that the queues of all clients in the process stay within memory_limit together.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pipit/client.h"
#include "tests/server/client_world.h"

namespace client_memory_test {

using namespace pipit;
using namespace pipit::test;

constexpr size_t kLimit = 16 << 20, kClients = 12;

Options limited_options() {
  Options options = local_options();
  options.memory_limit = kLimit;
  options.reactors = 1;
  return options;
}

TEST_CASE(
    "the call queues of all clients share a part of memory_limit, and each takes some calls") {
  const auto server = std::move(Server::create(limited_options())).value();
  const std::string payload(1000, 'x');
  const auto fill = [&payload](Client& client) {
    size_t bytes = 0;
    while (client.publish("a", payload).ok()) bytes += payload.size();
    return bytes;
  };
  // Before start() no call is taken, and none waits for room.
  std::vector<std::unique_ptr<Client>> clients;
  size_t sum = 0;
  for (size_t i = 0; i < kClients; ++i) {
    const size_t bytes = fill(*clients.emplace_back(std::move(server->connect()).value()));
    CHECK(bytes > 16 * payload.size());
    sum += bytes;
  }
  CHECK(sum < kLimit / 4);
  REQUIRE(server->start().ok());
  for (const auto& client : clients) {
    for (size_t n = 0; n < 100; ++n) REQUIRE(client->publish("a", payload).ok());
    CHECK(client->flush(kLong).ok());
  }
}

TEST_CASE("the newest messages that wait for slow clients count towards memory_limit" *
          in_process()) {
  ThreadsWorld world(1, limited_options());
  ClientOptions rules;
  rules.slow_consumer = {{"price.*", SlowConsumer::keep_newest}};
  std::vector<std::unique_ptr<Client>> slow;
  std::vector<Subscription> prices;
  for (size_t i = 0; i < kClients; ++i) {
    Client& client = *slow.emplace_back(std::move(world.server->connect(rules)).value());
    prices.push_back(subscribed(client, "price.*", [](const MessageView&) {}));
    REQUIRE(client.flush(kLong).ok());
  }
  const auto busy = world.client();
  Tally done;
  // No other callback runs meanwhile. Together the clients would keep more than the limit.
  const Subscription start = subscribed(*busy, "start", [&](const MessageView&) {
    for (size_t n = 0; n < 300; ++n)
      (void)busy->publish("price." + std::to_string(n), std::string(10'000, ' '));
    done.add();
  });
  publish(*busy, "start", "");
  REQUIRE(done.reaches(1));
  const auto closed = std::ranges::count_if(slow, [](const auto& each) { return each->closed(); });
  CHECK(closed > 0);
  CHECK(std::cmp_less(closed, kClients));
  CHECK(busy->flush(kLong).ok());
}

TEST_CASE(
    "publishers go on while the program holds the memory, and no client can be closed for it" *
    in_process()) {
  // One message at a time is too small to close its subscriber. It keeps a slab of 32 KiB, which others fill.
  const std::string payload(3000, ' ');
  ThreadsWorld world(2, limited_options());
  const auto pair = world.clients(2);
  std::vector<Message> kept;
  Tally heard;
  const Subscription all = subscribed(*pair[0], "a", [&](const MessageView& message) {
    kept.push_back(message.retain());
    heard.add();
  });
  REQUIRE(pair[0]->flush(kLong).ok());
  for (size_t n = 1; n <= kLimit / (10 * payload.size()); ++n) {
    for (int other = 0; other < 10; ++other) publish(*pair[1], "nobody", payload);
    publish(*pair[1], "a", payload);
    REQUIRE(heard.reaches(n));
  }
}

}  // namespace client_memory_test
