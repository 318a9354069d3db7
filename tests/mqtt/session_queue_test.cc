#include "server/parts/mqtt/queues/session_queue.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/parts/mqtt/message_headers.h"
#include "tests/mqtt/fake_device.h"

namespace pipit::mqtt::test {
namespace {

// A session with the filter "a/+", whose queue is in memory. The messages have the sequences 1, 2, 3, and so on.
struct QueueRig : DeviceRig {
  explicit QueueRig(uint8_t qos = 1, Device::Version version = Device::Version::v5)
      : DeviceRig(version) {
    device.open_session();
    queue().resume();
    device.add_filter("a/+", {.qos = qos, .way = Way::queue});
    bool is_saved = false;
    queue().save_session([&](const Result<void>& result) { is_saved = result.ok(); });
    settle();
    REQUIRE(is_saved);
  }
  SessionQueue& queue() { return *device.queue; }
  void add(std::string_view payload) {
    (void)account.queues().memory().add("a.b", plain_headers(2), payload, {100, 100'000},
                                        device.reactor().mailbox());
    settle();
  }
  // As PUBACK or PUBCOMP.
  void finish(uint64_t seq) {
    const auto flight = device.window().remove(SendWindow::packet_id_of(seq));
    REQUIRE(flight);
    queue().on_finished(*flight);
    queue().flush_soon();
    settle();
  }
  bool is_empty() { return !account.queues().memory().has_after(queue().session().consumer, 0); }
};

TEST_CASE("mqtt session queue: it sends what fits the window, and forgets what is acknowledged") {
  QueueRig rig;
  (void)rig.device.window().resize(2);
  for (const char* const payload : {"1", "2", "3"}) rig.add(payload);
  CHECK(rig.device.events() == Lines{"send 1", "send 2"});
  rig.finish(2);
  CHECK(rig.device.events() == Lines{"send 3"});
  rig.finish(3);
  CHECK_FALSE(rig.is_empty());
  rig.finish(1);
  CHECK(rig.is_empty());
  CHECK(rig.device.stats().traffic().out_msgs == 3);
}

TEST_CASE("mqtt session queue: it asks for nothing while many bytes are unsent") {
  QueueRig rig;
  rig.device.unsent = SIZE_MAX / 2;
  rig.add("1");
  CHECK(rig.device.events().empty());
  CHECK(rig.queue().pop_was_ahead());
  CHECK_FALSE(rig.queue().pop_was_ahead());
  rig.device.unsent = 0;
  rig.queue().flush_soon();
  rig.settle();
  CHECK(rig.device.events() == Lines{"send 1"});
}

TEST_CASE("mqtt session queue: a message that no filter wants any more is dropped") {
  QueueRig rig;
  rig.queue().session().subscriptions.clear();
  rig.add("1");
  CHECK(rig.device.events().empty());
  CHECK(rig.is_empty());
}

TEST_CASE("mqtt session queue: a message that was sent live during a move is not sent again") {
  QueueRig rig;
  const HeldMessage live = own_copy("a.b", {}, {}, "on");
  rig.queue().begin_move();
  rig.queue().note_sent_live(live.message);
  rig.queue().note_sent_live(live.message);
  rig.add("on");
  rig.queue().end_move();
  rig.settle();
  CHECK(rig.device.events().empty());
  CHECK(rig.is_empty());
  rig.add("on");
  CHECK(rig.device.events() == Lines{"send on"});
}

TEST_CASE("mqtt session queue: only version 3 gets a message again after ack_wait") {
  for (const Device::Version version : {Device::Version::v311, Device::Version::v5}) {
    QueueRig rig(1, version);
    rig.add("1");
    rig.add("2");
    rig.finish(2);
    (void)rig.device.events();
    const HeldMessage again =
        own_copy("$MQTT.msgs.a.b", "$JS.ACK.$MQTT_msgs.c.2.1.3.1000.0", plain_headers(1), "1");
    CHECK(rig.queue().deliver(again.message, again.slab) == Delivered::yes);
    CHECK(rig.device.events() == (version == Device::Version::v5 ? Lines() : Lines{"again 1"}));
  }
}

TEST_CASE("mqtt session queue: with QoS 2, a packet id is in use from PUBREC to PUBCOMP") {
  QueueRig rig(2);
  rig.add("1");
  InflightMessage* const flight = rig.device.window().find(2);
  REQUIRE(flight != nullptr);
  rig.queue().on_pubrec(*flight);
  rig.queue().on_pubrec(*flight);
  CHECK(rig.device.events() == Lines{"send 1"});
  rig.settle();
  CHECK(rig.is_empty());
  rig.queue().on_pubrec(*flight);
  CHECK(rig.device.events() == Lines{"PUBREL 2"});
  CHECK(rig.queue().session().releases().size() == 1);
  rig.finish(1);
  CHECK(rig.queue().session().releases().empty());
}

TEST_CASE("mqtt session queue: at its end, the session gets all that is unanswered or held") {
  QueueRig rig(2);
  rig.add("1");
  const HeldMessage live = own_copy("a.b", {}, {}, "live");
  rig.queue().expect(11, live.message);
  CHECK(rig.queue().order()->hold(
      {.message = live.message, .slab = live.slab, .qos = 1, .sender = 11}));
  rig.queue().leave();
  const Unfinished& left = rig.queue().session().make_unfinished();
  REQUIRE(left.unanswered.size() == 1);
  CHECK(left.unanswered[0].stream_seq == 1);
  REQUIRE(left.due.size() == 1);
  CHECK(left.due[0].follows_queue);
  CHECK_FALSE(rig.is_empty());
  rig.device.close(proto::CloseReason::client_closed);
  rig.settle();
  CHECK(rig.account.sessions().counts().absent == 1);
}

TEST_CASE("MQTT: every Nats- header has another name while its message is stored") {
  const std::string sent = "NATS/1.0\r\nNats-A: 1\r\nB: Nats-\r\nNats-C: 3\r\n\r\n";
  std::string stored = stored_headers(sent, "");
  CHECK(stored == "NATS/1.0\r\nNmqtt-Kept-Nats-A: 1\r\nB: Nats-\r\nNmqtt-Kept-Nats-C: 3\r\n\r\n");
  CHECK(restore_headers(stored).empty());
  CHECK(stored == sent);
}

}  // namespace
}  // namespace pipit::mqtt::test
