#include "server/broker/client_subscriptions.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "tests/server/recording_endpoint.h"
#include "tests/server/small_broker.h"

namespace pipit {
namespace {

// "subject:members" for each entry that `endpoint` reports for the trie of `account`.
std::vector<std::string> interest_in(const Endpoint& endpoint, const Account& account) {
  std::vector<std::string> all;
  uint32_t slot = 0;
  do {
    slot =
        endpoint.subscriptions().visit_interest(account, slot, 1, [&](const InterestChange& one) {
          all.push_back(std::string(one.subject) + ":" + std::to_string(one.members));
        });
  } while (slot != 0);
  return all;
}

TEST_CASE("client subscriptions: limits apply to clients on sockets") {
  using Kind = SubscribeError::Kind;
  Options options;
  options.max_sub_tokens = 2;
  test::SmallBroker small(1, options);
  ClientSubscriptions subscriptions(test::RecordingEndpoint::open(small[0]));
  CHECK(subscriptions.check_limits("a.b.c").kind == Kind::no_right);
  CHECK(!subscriptions.check_limits("$PIPIT.LAST.5.a.b"));
  CHECK(subscriptions.check_texts("a..b", "", "1").kind == Kind::invalid);
  CHECK(subscriptions.check_texts("a", "", std::string(65536, '1')).kind == Kind::invalid);

  subscriptions.add("a", "", "1", 1);
  subscriptions.set_limit(int64_t{1} << 32);
  CHECK(!subscriptions.check_limits("b"));
  subscriptions.set_limit(1);
  CHECK(subscriptions.check_limits("b").kind == Kind::limit);
  CHECK(!subscriptions.exceeds_limit());
  subscriptions.set_limit(0);
  CHECK(subscriptions.exceeds_limit());

  ClientSubscriptions in_process(test::RecordingEndpoint::open(small[0], kInProcess));
  in_process.set_limit(0);
  CHECK(!in_process.check_limits("a.b.c"));
}

TEST_CASE("client subscriptions: entries follow the imports of the account") {
  test::SmallBroker small(1);
  const AccountOptions exporter{.name = "$G", .stream_exports = {{.subject = "news.>"}}};
  const AccountOptions importer{
      .name = "B", .stream_imports = {{.account = "$G", .subject = "news.>", .prefix = "g"}}};
  const test::SmallBroker::Pipe publisher = small.client(0);
  test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0]);
  client.enter("B");
  REQUIRE(!client.subscribe("g.news.*", "", "1"));
  const auto received_after = [&](const std::string& subject) {
    small.settle();
    publisher->feed(test::pub(subject, 1));
    small.settle();
    return client.received.size();
  };
  const Account& global = small.broker.accounts.global();
  CHECK(received_after("news.1") == 0);
  CHECK(interest_in(client, global).empty());

  REQUIRE(small.broker.accounts.configure({exporter, importer}).empty());
  CHECK(received_after("news.2") == 1);
  CHECK(interest_in(client, global) == std::vector<std::string>{"news.*:1"});
  CHECK(interest_in(client, client.account()) == std::vector<std::string>{"g.news.*:1"});

  REQUIRE(small.broker.accounts.configure({{.name = "B"}}).empty());
  CHECK(received_after("news.3") == 1);
  CHECK(client.received == std::vector<std::string>{"1 g.news.2 x"});
}

TEST_CASE("client subscriptions: a link's queue group has one entry, whatever its members") {
  test::SmallBroker small(1);
  const uint64_t before = small.broker.accounts.subscriptions();
  test::RecordingEndpoint& link = test::RecordingEndpoint::open(small[0], kLeafTcp);
  REQUIRE(!link.subscribe("jobs", "workers", "1"));
  SubscriptionRecord& sub = *link.subscriptions().find("1");
  link.subscriptions().set_members(sub, 100'000);
  CHECK(interest_in(link, link.account()) == std::vector<std::string>{"jobs:65535"});
  CHECK(small.broker.accounts.subscriptions() == before + 1);
  link.remove_subscription(sub);
  CHECK(small.broker.accounts.subscriptions() == before);
}

}  // namespace
}  // namespace pipit
