#include <doctest/doctest.h>

#include <memory>

#include "server/broker/client_rights.h"
#include "server/broker/subscriptions.h"
#include "tests/server/small_broker.h"

namespace pipit {

TEST_CASE("client rights: without permissions everything is allowed") {
  test::SmallBroker small(1);
  ClientRights rights;
  rights.set(std::make_shared<PermissionSet>(Permissions{.publish = {.allow = {"a"}}}));
  CHECK(rights.may_publish("a", small[0]));
  CHECK(!rights.may_publish("b", small[0]));
  rights.set(nullptr);
  CHECK(rights.get() == nullptr);
  CHECK(rights.shared() == nullptr);
  CHECK(rights.may_publish("b", small[0]));
  CHECK(rights.has_lasting_right("b", small[0]));
  CHECK(rights.may_subscribe(">", "", true));
}

TEST_CASE("client rights: a request allows one answer, also after the permissions are replaced") {
  test::SmallBroker small(1);
  const Permissions responder{.publish = {.allow = {"a"}}, .max_responses = 1};
  ClientRights rights;
  rights.set(std::make_shared<PermissionSet>(responder));
  CHECK(!rights.may_publish("inbox", small[0]));
  rights.expect_answer("inbox", small[0]);
  rights.set(std::make_shared<PermissionSet>(responder));
  CHECK(!rights.has_lasting_right("inbox", small[0]));
  CHECK(rights.may_publish("inbox", small[0]));
  CHECK(!rights.may_publish("inbox", small[0]));
}

TEST_CASE("client rights: messages are filtered once a subscription overlaps a denied subject") {
  const auto permissions =
      std::make_shared<PermissionSet>(Permissions{.subscribe = {.deny = {"a.secret"}}});
  Subscriptions table;
  const SubscriptionRecord& sub = table.add("b", "", "1", 1);
  ClientRights rights;
  rights.set(permissions);
  rights.note_subscription("b", "");
  CHECK(!rights.filters_out("a.secret", sub));
  rights.note_subscription("a.*", "");
  CHECK(rights.filters_out("a.secret", sub));
  CHECK(!rights.filters_out("a.public", sub));
  rights.set(nullptr);
  CHECK(!rights.filters_out("a.secret", sub));
}

TEST_CASE("client rights: only a client gets a served subject by the right to its inner subject") {
  ClientRights rights;
  rights.set(std::make_shared<PermissionSet>(Permissions{.subscribe = {.allow = {"room"}}}));
  CHECK(rights.may_subscribe("$PIPIT.LAST.5.room", "", true));
  CHECK(!rights.may_subscribe("$PIPIT.LAST.5.other", "", true));
  CHECK(!rights.may_subscribe("$PIPIT.LAST.5.room", "", false));
}

}  // namespace pipit
