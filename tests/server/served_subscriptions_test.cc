#include "server/broker/served_subscriptions.h"

#include <doctest/doctest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/server/recording_endpoint.h"
#include "tests/server/small_broker.h"

namespace pipit {
namespace {

// Refuses the inner subject "closed", and records all other calls.
struct RecordingService final : SubscriptionService {
  static RecordingService& put_into(std::unique_ptr<SubscriptionService>& place) {
    place = std::make_unique<RecordingService>();
    return static_cast<RecordingService&>(*place);
  }
  std::string begin(Endpoint&, const SubscriptionRecord&, const ServedSubject& served) override {
    if (served.inner == "closed") return "it is closed";
    calls += "begin ";
    return {};
  }
  void end(Endpoint&, const SubscriptionRecord&) override { calls += "end "; }
  void on_settings() override {}
  void on_room(Endpoint&) override { calls += "room "; }
  void count(Endpoint&, const SubscriptionRecord& sub, bool is_present) override {
    calls.append(is_present ? "+" : "-").append(sub.subject()).append(" ");
  }
  std::string pop_calls() { return std::exchange(calls, {}); }

  std::string calls;
};

TEST_CASE("served subscriptions: a refusal names its cause, and leaves no subscription") {
  test::SmallBroker small(1);
  test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0]);
  CHECK(client.subscribe("$PIPIT.LAST.5.room", "", "1").cause == "the server does not offer it");
  RecordingService& history = RecordingService::put_into(small[0].history());
  CHECK(client.subscribe("$PIPIT.LAST.x.room", "", "1").cause ==
        "a number or the subject is missing");
  CHECK(client.subscribe("$PIPIT.LAST.5.room", "q", "1").cause == "it cannot have a queue group");
  const SubscribeError error = client.subscribe("$PIPIT.LAST.5.closed", "", "1");
  CHECK(error.kind == SubscribeError::Kind::service);
  CHECK(error.text ==
        proto::err::subscribe_violation("$PIPIT.LAST.5.closed", "") + ": it is closed");
  CHECK(client.subscriptions().size() == 0);
  CHECK(history.calls.empty());
}

TEST_CASE("served subscriptions: the service sends, waits for room, and ends the subscription") {
  test::SmallBroker small(1);
  RecordingService& history = RecordingService::put_into(small[0].history());
  test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0]);
  ServedSubscriptions& served = client.served();
  REQUIRE(!client.subscribe("$PIPIT.LAST.5.room", "", "1"));
  const router::SubRef ref = client.subscriptions().ref_of(*client.subscriptions().find("1"));
  CHECK(served.send_to(ref, {.subject = "room", .bytes = "old"}) == Delivered::yes);
  CHECK(client.received == std::vector<std::string>{"1 room old"});

  served.notify_room();
  CHECK(history.pop_calls() == "begin ");
  client.pending = ServedSubscriptions::kWindow;
  CHECK(!client.has_room(1));
  served.notify_room();
  served.notify_room();
  CHECK(history.pop_calls() == "room ");

  served.end(ref, "the stream is gone");
  served.end(ref, "again");
  CHECK(history.pop_calls() == "end ");
  REQUIRE(client.errors.size() == 1);
  CHECK(client.errors[0].ends_with(": the stream is gone"));
  CHECK(served.send_to(ref, {.subject = "room"}) == Delivered::no);
}

TEST_CASE("served subscriptions: an answer reaches only the client that has asked") {
  test::SmallBroker small(1);
  test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0]);
  test::RecordingEndpoint& other = test::RecordingEndpoint::open(small[0]);
  REQUIRE(!client.subscribe("inbox.*", "", "1"));
  REQUIRE(!client.subscribe("news", "", "2"));
  REQUIRE(!other.subscribe(">", "", "1"));
  client.served().send_answer("inbox.7", "done");
  CHECK(client.received == std::vector<std::string>{"1 inbox.7 done"});
  CHECK(other.received.empty());
}

TEST_CASE("served subscriptions: presence counts a client while it is not silent") {
  test::SmallBroker small(1);
  RecordingService& presence = RecordingService::put_into(small[0].presence());
  test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0]);
  REQUIRE(!client.subscribe("room", "", "1"));
  CHECK(presence.calls.empty());

  REQUIRE(
      small.broker.accounts.configure({{.name = "$G", .rooms = {.presence = {"room"}}}}).empty());
  client.served().renew_presence();
  CHECK(presence.pop_calls() == "+room ");
  client.served().set_silent(true);
  client.served().set_silent(true);
  CHECK(presence.pop_calls() == "-room ");
  client.served().set_silent(false);
  client.drop_subscriptions();
  CHECK(presence.pop_calls() == "+room -room ");
  CHECK(!test::RecordingEndpoint::open(small[0], kLeafTcp).served().has_presence());
}

}  // namespace
}  // namespace pipit
