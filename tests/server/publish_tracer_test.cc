#include "server/broker/trace/publish_tracer.h"

#include <doctest/doctest.h>

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "tests/server/recording_endpoint.h"
#include "tests/server/small_broker.h"

namespace pipit {

TEST_CASE("publish tracer: the destination must be a subject to which the client may publish") {
  using Action = PublishTracer::Action;
  test::SmallBroker small(1);
  test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0]);
  client.set_rights(std::make_shared<PermissionSet>(Permissions{.publish = {.deny = {"secret"}}}));
  const auto action_for = [&](const std::string& lines) {
    return PublishTracer::decide(client, "NATS/1.0\r\n" + lines + "\r\n\r\n").action;
  };
  CHECK(action_for("Color: red") == Action::none);
  CHECK(action_for("Nats-Trace-Dest: traces") == Action::trace);
  CHECK(action_for("Nats-Trace-Dest: secret") == Action::refuse);
  CHECK(action_for("Nats-Trace-Dest: $NRG.a") == Action::refuse);
  CHECK(action_for("Nats-Trace-Dest: a.*") == Action::none);
  CHECK(action_for("Nats-Trace-Dest: a.*\r\nNats-Trace-Only: true") == Action::drop);
}

TEST_CASE("publish tracer: traceparent uses the destination of the account") {
  constexpr std::string_view kHeaders =
      "NATS/1.0\r\ntraceparent: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01\r\n\r\n";
  test::SmallBroker small(1);
  const test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0]);
  CHECK(PublishTracer::decide(client, kHeaders).action == PublishTracer::Action::none);
  REQUIRE(
      small.broker.accounts.configure({{.name = "$G", .trace = {.destination = "all"}}}).empty());
  CHECK(PublishTracer::decide(client, kHeaders).destination == "all");
}

TEST_CASE("publish tracer: a client on a socket pauses after many traces, until they are sent") {
  test::SmallBroker small(1);
  proto::Message message;
  message.subject = "unheard";
  for (const WayIn way : {kNatsTcp, kInProcess}) {
    test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0], way);
    PublishTracer tracer;
    for (size_t i = 0; i <= PublishTracer::kMaxEvents; ++i) {
      REQUIRE(!client.pauses().any());
      const MessageTrace::Ref trace =
          PublishTracer::start(client, {PublishTracer::Action::trace, "traces"}, message, {});
      tracer.publish(client, message, *trace);
      trace->done();
    }
    CHECK(client.pauses().has(Pause::trace) == (way == kNatsTcp));
    small.settle();
    CHECK(!client.pauses().any());
  }
}

}  // namespace pipit
