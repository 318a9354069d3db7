// Proves that the list of closed connections returns the latest ones unchanged, within its limits.
#include "server/broker/closed_connections.h"

#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace pipit::closed_connections_test {
namespace {

ConnectionSnapshot connection(size_t cid) {
  const auto text = [cid](char letter) { return std::string(cid % 40, letter); };
  ConnectionSnapshot made;
  made.cid = cid;
  made.ip = text('i');
  made.name = text('\0');
  made.user = text('u');
  made.proxy = text('p');
  for (size_t i = 0; i < (cid % 100 == 0 ? 256 : cid % 3); ++i)
    made.subscriptions_list.push_back(
        {text('s'), text('q'), std::to_string(i), "A", cid + i, 0, cid});
  return made;
}

std::string text_of(const ConnectionSnapshot& c) {
  std::string text =
      std::to_string(c.cid) + ' ' + c.ip + ' ' + c.name + ' ' + c.user + ' ' + c.proxy;
  for (const SubscriptionSnapshot& each : c.subscriptions_list)
    text += ' ' + each.subject + ' ' + each.queue + ' ' + each.sid + ' ' +
            std::to_string(each.delivered);
  return text;
}

TEST_CASE("closed connections: the latest ones keep their texts and subscriptions") {
  ClosedConnections closed;
  for (size_t cid = 1; cid <= 350; ++cid) closed.add(cid % 2, connection(cid), 200, SIZE_MAX);
  CHECK(!closed.find(150));
  for (size_t cid = 151; cid <= 350; ++cid)
    CHECK(text_of(closed.find(cid).value_or(ConnectionSnapshot())) == text_of(connection(cid)));
  std::vector<ConnectionSnapshot> odd;
  closed.copy(1, odd);
  REQUIRE(odd.size() == 100);
  for (size_t i = 0; i < odd.size(); ++i)
    CHECK(text_of(odd[i]) == text_of(connection(151 + (2 * i))));
}

TEST_CASE("closed connections: the byte limit evicts the oldest, and the list can become empty") {
  ClosedConnections closed;
  // The list adds its own fields to each connection, so only two of these fit.
  const size_t limit = connection(97).bytes() + connection(98).bytes() + connection(99).bytes();
  for (size_t cid = 1; cid <= 99; ++cid) closed.add(0, connection(cid), 200, limit);
  CHECK(!closed.find(97));
  CHECK(closed.find(98));
  closed.add(0, connection(100), 200, 1);
  closed.add(0, connection(101), 200, limit);
  std::vector<ConnectionSnapshot> all;
  closed.copy(0, all);
  REQUIRE(all.size() == 1);
  CHECK(text_of(all[0]) == text_of(connection(101)));
}

TEST_CASE("closed connections: one that exceeds the byte limit loses only its subscriptions") {
  ClosedConnections closed;
  const size_t limit = connection(100).bytes() - 1;
  closed.add(0, connection(98), 200, limit);
  closed.add(0, connection(100), 200, limit);
  std::vector<ConnectionSnapshot> all;
  closed.copy(0, all);
  REQUIRE(all.size() == 2);
  CHECK(text_of(all[0]) == text_of(connection(98)));
  CHECK(all[1].user == connection(100).user);
  CHECK(all[1].subscriptions_list.empty());
}

}  // namespace
}  // namespace pipit::closed_connections_test
