// The ids of messages on their way to a hub, and back.
#include "protocol/message_ids.h"

#include <doctest/doctest.h>

#include <string>
#include <string_view>

namespace message_ids_test {

namespace {

using namespace pipit::proto;

std::string block_of(std::string_view lines) {
  return "NATS/1.0\r\n" + std::string(lines) + "\r\n";
}

void check_both_ways(std::string_view plain, std::string_view scoped) {
  CHECK(with_scoped_ids(block_of(plain)).value_or("") == block_of(scoped));
  CHECK(with_plain_ids(block_of(scoped), true).value_or("") == block_of(plain));
}

TEST_CASE("ids get the scope of their sender, and lose it again") {
  check_both_ways(
      "Nats-Msg-Id: 7\r\nNats-Expected-Last-Msg-Id:6\r\nPipit-User: ann\r\n",
      "Nats-Msg-Id: 3:ann:7\r\nNats-Expected-Last-Msg-Id:3:ann:6\r\nPipit-User: ann\r\n");
  check_both_ways("Nats-Msg-Id: 3:ann:7\r\nPipit-User: ann\r\n",
                  "Nats-Msg-Id: 3:ann:3:ann:7\r\nPipit-User: ann\r\n");
  check_both_ways("Nats-Msg-Id: 3:ann:7\r\n", "Nats-Msg-Id: 0::3:ann:7\r\n");
}

TEST_CASE("an id inside another header gets a scope, too") {
  check_both_ways("X: Nats-Msg-Id: 3:ann:7\r\nPipit-User: eve\r\n",
                  "X: Nats-Msg-Id: 3:eve:3:ann:7\r\nPipit-User: eve\r\n");
  check_both_ways(
      "Nats-Expected-Last-Msg-Id: Nats-Msg-Id: 3:ann:7\r\nPipit-User: eve\r\n",
      "Nats-Expected-Last-Msg-Id: 3:eve:Nats-Msg-Id: 3:eve:3:ann:7\r\nPipit-User: eve\r\n");
}

TEST_CASE("a block that would exceed 1 MiB with its scopes is refused") {
  const std::string sender = "Pipit-User: " + std::string(1000, 'a') + "\r\n";
  std::string ids;
  for (int i = 0; i < 1000; ++i) ids += "Nats-Msg-Id: 7\r\n";
  CHECK(with_scoped_ids(block_of(sender + ids)).value_or("").size() > 1'000'000);
  CHECK(with_scoped_ids(block_of(sender + ids + ids)).value_or("-").empty());
  const std::string large = "X: " + std::string(kMaxScopedHeaderBytes, 'x') + "\r\n";
  CHECK(with_scoped_ids(block_of(sender + large + ids)).value_or("-").empty());
  CHECK(!with_scoped_ids(block_of(sender + large)));
}

TEST_CASE("empty ids, ids without a sender and those of another sender stay") {
  CHECK(!with_scoped_ids(block_of("Nats-Msg-Id: \r\nPipit-User: ann\r\n")));
  CHECK(!with_scoped_ids(block_of("Nats-Msg-Id: 12:30\r\n")));
  CHECK(!with_scoped_ids("NATS/1.0\r\nPipit-User: ann\r\nNats-Msg-Id:"));
  CHECK(!with_plain_ids(block_of("Nats-Msg-Id: 3:ann:7\r\nPipit-User: eve\r\n"), true));
}

}  // namespace

}  // namespace message_ids_test
