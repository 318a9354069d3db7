// Proves that work which grows with the clients is spread over turns, or left out: departures, snapshots and reloads.
#include <doctest/doctest.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "tests/server/small_broker.h"

namespace short_turns_test {

using namespace pipit;
using test::SmallBroker;
using test::take;

TEST_CASE("clients that leave at once are closed in several turns, and others are served between") {
  SmallBroker small(1);
  const auto bystander = small.client(0);
  std::vector<SmallBroker::Pipe> crowd(400);
  for (auto& each : crowd) each = small.client(0, "SUB news 1\r\n");
  for (size_t i = 0; i < crowd.size(); ++i) crowd[i]->end(i % 2 == 0 ? 0 : ECONNRESET);
  CHECK(crowd.front()->closed());
  bystander->feed(test::pub("news", 5) + "PING\r\n");
  small.turn(0);
  CHECK(take(bystander) == "PONG\r\n");
  CHECK_FALSE(crowd.back()->closed());
  small.settle();
  CHECK(small[0].connection_count() == 1);
  CHECK(small.broker.accounts.subscriptions() == 0);
  const std::vector<ConnectionSnapshot> closed = small[0].snapshot({.closed = true}).closed;
  CHECK(std::ranges::count(closed, proto::reason_text(proto::CloseReason::read_error),
                           &ConnectionSnapshot::reason) == 200);
}

TEST_CASE("a snapshot copies many subscriptions in steps, and does not mix two clients of a slot") {
  const auto subscriptions = [](const std::string& subject) {
    std::string text;
    for (int sid = 0; sid < 5000; ++sid)
      text += "SUB " + subject + std::to_string(sid) + " " + std::to_string(sid) + "\r\n";
    return text;
  };
  SmallBroker small(1);
  const auto first = small.client(0, subscriptions("first."));
  const SnapshotRequest request{.open = true, .subscriptions = true};
  ReactorSnapshot seen;
  SnapshotPlace place;
  REQUIRE_FALSE(small[0].add_connections(seen, request, place));
  std::string expected = "first.";
  SUBCASE("the client stays") {}
  SUBCASE("another one gets its slot") {
    first->end();
    small.settle();
    small.client(0, subscriptions(expected = "second."));
    place.slot = small[0].at(0) != nullptr ? 0 : 1;  // its handshake has had a slot, too
  }
  while (!small[0].add_connections(seen, request, place)) {
  }
  CHECK(seen.connections == 1);
  REQUIRE(seen.open.size() == 1);
  CHECK(seen.open[0].subscriptions_list.size() == 5000);
  CHECK(std::ranges::all_of(seen.open[0].subscriptions_list,
                            [&](const auto& sub) { return sub.subject == expected + sub.sid; }));
}

TEST_CASE("a snapshot of the counters visits no connection") {
  SmallBroker small(1);
  const auto client = small.client(0);
  ReactorSnapshot seen;
  SnapshotPlace place;
  CHECK(small[0].add_connections(seen, {.only_counters = true}, place));
  CHECK(place.work == 0);
}

TEST_CASE("the longest turn includes the reads before it, and no sleep") {
  SmallBroker small(1);
  small.settle();
  const auto pass_ms = [](int64_t ms) { return SmallBroker::now_ns() += ms * kNsPerMs; };
  pass_ms(500);
  small[0].awake();
  pass_ms(7);
  small[0].turn();
  small[0].end_turn(pass_ms(2));
  CHECK(small[0].longest_turn_us() == 9000);
  pass_ms(100);
  small[0].skip_time_between_turns();
  small[0].turn();
  small[0].end_turn(pass_ms(1));
  CHECK(small[0].longest_turn_us() == 9000);
  pass_ms(120'000);
  small[0].turn();
  CHECK(small[0].longest_turn_us() == 0);
}

TEST_CASE("a reload concerns the users and accounts that it changes, or all after other changes") {
  Options options;
  options.accounts = {"A", "B"};
  options.authorization.users = {{.name = "ann", .account = "A"}, {.name = "ben", .account = "B"}};
  Broker broker(options);
  const std::shared_ptr<const Settings> before = broker.settings();
  std::string expected = "ann ben ";
  SUBCASE("a new user and account") {
    options.config_digest = "another";
    options.accounts.emplace_back("C");
    options.authorization.users.push_back({.name = "cat", .account = "C"});
    expected = "";
  }
  SUBCASE("a lost right") {
    options.authorization.users[0].permissions.publish.deny = {"x"};
    expected = "ann ";
  }
  SUBCASE("a removed user") {
    options.authorization.users.pop_back();
    expected = "ben ";
  }
  SUBCASE("a limit of an account") {
    options.account_options.emplace_back().name = "B";
    options.account_options[0].limits.max_payload = 10;
    expected = "ben ";
  }
  SUBCASE("a limit of the server") { options.max_subscriptions = 1; }
  SUBCASE("another field of authorization") { options.authorization.no_auth_user = "ann"; }
  SUBCASE("a reactor that has missed a reload") { broker.change_settings(options); }
  broker.change_settings(options);
  std::string concerned;
  for (const User& user : before->options.authorization.users)
    if (!broker.settings()->is_unchanged_for(*before, user.name, user.account))
      concerned += user.name + " ";
  CHECK(concerned == expected);
}

}  // namespace short_turns_test
