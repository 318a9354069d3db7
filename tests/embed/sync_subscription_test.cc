// Proves the contract of pipit/sync_subscription.h, in-process and over a socket.
#include <chrono>
#include <string>
#include <thread>

#include "tests/embed/host.h"
#include "tests/embed/traffic.h"

namespace sync_subscription_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

TEST_CASE("a full synchronous subscription drops, counts, reports and continues") {
  for (const Mode mode : {Mode::poll, Mode::socket}) {
    for (const FeedLimits limits : {FeedLimits{.messages = 3}, FeedLimits{.bytes = 6}}) {
      Lines errors;
      Host host(mode, host_options());
      const auto client = host.client([&](const Error& error) { errors.add(error.text); });
      SyncSubscription rows = must(client->subscribe_sync("a", {}, limits));
      for (size_t round = 1; round <= 2; ++round) {
        for (int n = 0; n < 10; ++n) must(client->publish("a", std::to_string(n)));
        host.call([&] { return client->flush(kHostPatience); });
        CHECK(rows.pending() == 3);
        CHECK(rows.pending_bytes() == 6);
        CHECK(rows.dropped() == 7 * round);
        CHECK(client->status().dropped == 7 * round);
        CHECK(host.until([&] { return errors.count("is full") == round; }));
        for (const char* payload : {"0", "1", "2"})
          CHECK(must(rows.try_next())->payload == payload);
        CHECK(rows.try_next().error().text.ends_with("dropped: 7"));
        CHECK(rows.try_next().error_code() == Errc::timeout);
      }
    }
  }
}

TEST_CASE("an unread synchronous subscription does not close a client without on_error") {
  Host host(Mode::poll, with_small_inboxes(host_options()));
  const auto client = host.client();
  const SyncSubscription rows = must(client->subscribe_sync("a", {}, {.messages = 10}));
  const auto sockets = flood(host, host.server->client_port());
  CHECK(host.until([&] { return rows.dropped() == kFlood - 10; }));
  CHECK_FALSE(client->closed());
}

void check_endings(Mode mode) {
  Host host(mode, host_options());
  const auto client = host.client();
  SyncSubscription rows = must(client->subscribe_sync("a"));
  CHECK(rows.next(1ms).error_code() == Errc::timeout);
  const auto read = [&] {
    CHECK(rows.next(std::chrono::milliseconds::max()).error_code() == Errc::closed);
  };
  std::thread first(read), second(read);
  must(client->flush(kHostPatience));
  SUBCASE("close") { rows.close(); }
  SUBCASE("drain") { must(rows.drain()); }
  SUBCASE("the client closes") { client->close(); }
  SUBCASE("the client drains") { must(client->drain(kHostPatience)); }
  SUBCASE("the server stops") { host.stop(); }
  first.join();
  second.join();
}
TEST_CASE("each ending wakes all readers, in-process") { check_endings(Mode::one_reactor); }
TEST_CASE("each ending wakes all readers, over a socket") { check_endings(Mode::socket); }

TEST_CASE("an inbox collects several replies, which outlive the client") {
  for (const Mode mode : {Mode::two_reactors, Mode::socket}) {
    const Host host(mode, host_options());
    auto client = host.client();
    const std::string inbox = client->new_inbox();
    CHECK(inbox != client->new_inbox());
    SyncSubscription requests = must(client->subscribe_sync("ask", "workers"));
    SyncSubscription replies = must(client->subscribe_sync(inbox));
    must(client->publish("ask", "", inbox));
    const Message request = must(requests.next(kHostPatience));
    for (const char* reply : {"1", "2"}) must(client->respond(*request, reply));
    must(client->drain(kHostPatience));
    client.reset();
    for (const char* reply : {"1", "2"}) CHECK(must(replies.next(kHostPatience))->payload == reply);
    CHECK(replies.try_next().error_code() == Errc::closed);
  }
}

TEST_CASE("wrong use of a synchronous subscription is an error") {
  const Host host(Mode::poll, host_options());
  const auto client = host.client();
  CHECK(client->subscribe_sync("a..b").error_code() == Errc::invalid_argument);
  CHECK(client->subscribe_sync("a", {}, {.messages = 0}).error_code() == Errc::invalid_argument);
  CHECK(client->subscribe_sync("a")->next(1h).error_code() == Errc::invalid_argument);
  CHECK(SyncSubscription().try_next().error_code() == Errc::closed);
}

}  // namespace sync_subscription_test
