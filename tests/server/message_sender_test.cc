#include "server/broker/message_sender.h"

#include <doctest/doctest.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "tests/server/recording_endpoint.h"
#include "tests/server/small_broker.h"

namespace pipit {
namespace {

// The user "joe" of the global account.
MessageSender sender_in(test::SmallBroker& small, SenderSettings own,
                        const PermissionSet* rights = nullptr) {
  const Endpoint& publisher = test::RecordingEndpoint::open(small[0]);
  MessageSender sender{
      small[0], small.broker.accounts.global(), &publisher, kNatsTcp, "joe", rights, {}};
  sender.rules = sender.renew_rules(own, false);
  return sender;
}

std::string header_block(std::string_view lines) {
  return "NATS/1.0\r\n" + std::string(lines) + "\r\n\r\n";
}

TEST_CASE("message sender: a named user gets its own Pipit-User, unless it is trusted with one") {
  test::SmallBroker small(1);
  const std::string forged = header_block("Pipit-User: admin");
  const std::string own = header_block("Pipit-User: joe");
  const MessageSender named = sender_in(small, {.is_named = true});
  CHECK(named.rules.any == 1);
  CHECK(named.rewrite_headers("").value_or("") == own);
  CHECK(named.rewrite_headers(forged).value_or("") == own);
  CHECK(!named.rewrite_headers(own));
  CHECK(!sender_in(small, {.is_named = true, .is_trusted = true}).rewrite_headers(forged));
}

TEST_CASE("message sender: others lose Pipit-User only in an account that guards senders") {
  test::SmallBroker small(1);
  const std::string forged = header_block("Pipit-User: admin\r\nColor: red");
  const MessageSender plain = sender_in(small, {});
  CHECK(plain.rules.any == 0);
  CHECK(!plain.rewrite_headers(forged));
  small.broker.accounts.guard_senders_of(plain.account);
  CHECK(plain.rewrite_headers(forged).value_or("") == header_block("Color: red"));
}

TEST_CASE("message sender: a reply list limits reply subjects and the headers that name one") {
  test::SmallBroker small(1);
  const auto rights = std::make_shared<PermissionSet>(Permissions{.reply = {"joe.>"}});
  const MessageSender sender = sender_in(small, {}, rights.get());
  CHECK(sender.rules.any == 1);
  CHECK(sender.may_reply_to("joe.1"));
  CHECK(!sender.may_reply_to("ann.1"));
  const auto forbidden_in = [&](const std::string& headers) {
    return sender.forbidden_header(
        {.payload = headers, .header_size = static_cast<uint32_t>(headers.size())});
  };
  CHECK(forbidden_in(header_block("Nats-Trace-Dest: joe.1")).empty());
  CHECK(forbidden_in(header_block("Nats-Trace-Dest: ann.1")) == "Nats-Trace-Dest");
  CHECK(forbidden_in(header_block("Nats-Rollup: ALL")) == "Nats-Rollup");
  CHECK(forbidden_in(header_block("Nats-Schedule: @every 1s")).empty());

  constexpr std::string_view kCreate = "$JS.API.CONSUMER.CREATE.ORDERS";
  std::string headers;
  CHECK(!sender_in(small, {}).add_requester(headers, kCreate, kCreate));
  CHECK(sender.add_requester(headers, kCreate, kCreate));
  CHECK(headers.find("Pipit-Requester: ") != std::string::npos);
}

}  // namespace
}  // namespace pipit
