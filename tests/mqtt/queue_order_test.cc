#include "server/parts/mqtt/queues/queue_order.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "tests/mqtt/fake_device.h"

namespace pipit::mqtt::test {
namespace {

// The latest sequence of all queues is 1, and this session's queue has sent nothing.
struct OrderRig : DeviceRig {
  static constexpr Sender kSender = 11;

  OrderRig() {
    account.queues().set(device.api(), "other", nullptr, 0, {"a"}, 1, [](const Result<void>&) {});
    (void)account.queues().memory().add("a", {}, "on", {10, 1000}, device.reactor().mailbox());
  }
  bool hold(std::string_view payload, Sender sender = kSender) {
    const HeldMessage held = own_copy("a", {}, {}, payload);
    return order->hold({.message = held.message, .slab = held.slab, .sender = sender});
  }
  void advance() {
    order->advance();
    settle();
  }

  const std::string consumer = "own";
  QueueOrder::Progress progress{.consumer = consumer, .is_open = true, .has_request = true};
  std::unique_ptr<QueueOrder> order = std::make_unique<QueueOrder>(
      device, QueueOrder::Queue{[this] { return progress; },
                                [this] { device.post([this] { order->advance(); }); },
                                [this] { order.reset(); }});
};

TEST_CASE("mqtt queue order: live messages wait until the backlog of the queue has ended") {
  OrderRig rig;
  CHECK_FALSE(rig.hold("early"));
  rig.order->messages().begin_backlog(1);
  CHECK(rig.hold("live"));
  rig.advance();
  REQUIRE(rig.jetstream.requests.size() == 1);
  CHECK(rig.jetstream.requests[0].subject == "$JS.API.CONSUMER.MSG.NEXT.$MQTT_msgs.own");
  CHECK(rig.device.events().empty());

  SUBCASE("the queue sends the latest sequence") {
    rig.progress.last_seq = 1;
    rig.advance();
  }
  SUBCASE("the queue is deleted") {
    rig.progress.is_missing = true;
    rig.advance();
  }
  SUBCASE("the queue answers that it has nothing") {
    rig.answer(0, {}, "NATS/1.0 404 No Messages\r\n\r\n");
  }
  SUBCASE("the queue has more at first, and is asked again after a second") {
    rig.answer(0, {}, "NATS/1.0 409 Message Size Exceeds MaxBytes\r\n\r\n");
    CHECK(rig.jetstream.requests.size() == 1);
    rig.pass_a_second();
    CHECK(rig.device.events().empty());
    rig.answer(1, {}, "NATS/1.0 404 No Messages\r\n\r\n");
  }
  CHECK(rig.device.events() == Lines{"send live"});
}

TEST_CASE("mqtt queue order: an expected message that is lost delays its sender for a second") {
  OrderRig rig;
  rig.progress.is_in_memory = true;
  rig.order->messages().expect(OrderRig::kSender, 1);
  CHECK(rig.hold("live"));
  CHECK_FALSE(rig.hold("other", OrderRig::kSender + 1));
  rig.advance();
  CHECK(rig.device.events().empty());
  rig.pass_a_second();
  CHECK(rig.device.events() == Lines{"send live"});
  REQUIRE(rig.order != nullptr);
  rig.pass_a_second();
  CHECK(rig.order == nullptr);
}

TEST_CASE("mqtt queue order: it is not discarded while a timer will repeat its question") {
  OrderRig rig;
  rig.advance();  // so that the timer for discarding runs first
  rig.order->messages().begin_backlog(1);
  rig.advance();
  rig.answer(0, {}, "NATS/1.0 409 Message Size Exceeds MaxBytes\r\n\r\n");
  rig.progress.last_seq = 1;
  rig.advance();
  REQUIRE(rig.order->messages().empty());
  rig.pass_a_second();
  REQUIRE(rig.order != nullptr);
  rig.pass_a_second();
  CHECK(rig.order == nullptr);
}

}  // namespace
}  // namespace pipit::mqtt::test
