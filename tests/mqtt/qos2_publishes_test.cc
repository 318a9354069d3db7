#include "server/parts/mqtt/qos2_publishes.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/parts/mqtt/message_headers.h"
#include "tests/mqtt/fake_device.h"

namespace pipit::mqtt::test {
namespace {

struct Qos2Rig : DeviceRig {
  explicit Qos2Rig(bool is_stored, Device::Version version = Device::Version::v5,
                   Options options = {})
      : DeviceRig(version, std::move(options)) {
    if (is_stored) {
      account.queues().be_kept();
      device.open_session();
      device.queue->session().record_hash = 1;
    }
    qos2 = std::make_unique<Qos2Publishes>(device, writes, device.queue.get());
  }
  void receive(uint16_t packet_id, std::string_view payload) {
    qos2->receive(packet_id, {own_copy("a", {}, plain_headers(2), payload)});
    settle();
  }
  void release(uint16_t packet_id) {
    qos2->release(packet_id);
    settle();
  }

  PendingWrites writes{device};
  std::unique_ptr<Qos2Publishes> qos2;
};

TEST_CASE("mqtt qos 2: a message is published once, however often its packets arrive") {
  Qos2Rig rig(false);
  rig.receive(7, "on");
  rig.receive(7, "off");
  CHECK(rig.qos2->contains(7));
  CHECK(rig.device.events() == Lines{"PUBREC 7", "PUBREC 7"});
  rig.qos2->release(7);
  rig.release(7);
  CHECK(rig.device.events() == Lines{"route on", "PUBCOMP 7", "PUBCOMP 7"});
  CHECK_FALSE(rig.qos2->contains(7));
  rig.release(7);
  CHECK(rig.device.events() == Lines{"PUBCOMP 7"});
}

TEST_CASE("mqtt qos 2: a later message does not overtake those that wait for PUBREL") {
  Qos2Rig rig(false);
  rig.receive(8, "first");
  rig.receive(7, "second");
  CHECK(rig.qos2->publish_unreleased());
  rig.settle();
  CHECK(rig.device.events() == Lines{"PUBREC 8", "PUBREC 7", "route first", "route second"});
  rig.release(8);
  CHECK(rig.device.events() == Lines{"PUBCOMP 8"});
}

TEST_CASE("mqtt qos 2: the messages that wait for PUBREL have at most max_pending bytes") {
  Options options;
  options.max_payload = options.max_pending = 1000;
  Qos2Rig rig(false, Device::Version::v5, options);
  rig.receive(1, std::string(600, 'x'));
  rig.receive(2, std::string(600, 'x'));
  CHECK(rig.device.events() == Lines{"PUBREC 1", "fail 151"});
  CHECK_FALSE(rig.qos2->contains(2));
}

TEST_CASE("mqtt qos 2: with a stored session, each answer waits for the disk") {
  Qos2Rig rig(true);
  rig.receive(7, "on");
  rig.receive(7, "on");
  CHECK(rig.device.events().empty());
  REQUIRE(rig.jetstream.requests.size() == 1);
  CHECK(rig.jetstream.requests[0].subject == Records::received_subject("lamp", 7));

  SUBCASE("PUBREL before PUBREC is an error") {
    rig.release(7);
    CHECK(rig.device.events() == Lines{"fail 130"});
  }
  SUBCASE("a later message waits, too") {
    CHECK_FALSE(rig.qos2->publish_unreleased());
    CHECK(rig.device.pauses().has(Pause::mqtt_session));
    rig.answer(0);
    CHECK_FALSE(rig.device.pauses().any());
  }
  SUBCASE("a full store refuses the message") {
    rig.answer(0, FakeJetStream::kFull);
    CHECK(rig.device.events() == Lines{"PUBREC 7 reason 151"});
    CHECK_FALSE(rig.qos2->contains(7));
  }
  SUBCASE("PUBCOMP follows the copy for the queues, and the deletion") {
    rig.answer(0);
    rig.release(7);
    rig.answer(1);
    CHECK(rig.device.events() == Lines{"PUBREC 7", "route on"});
    rig.answer(2, R"({"success":true})");
    CHECK(rig.jetstream.requests[1].subject == "$MQTT.msgs.a");
    CHECK(rig.jetstream.requests[2].subject == "$JS.API.STREAM.MSG.DELETE.$MQTT_qos2in");
    CHECK(rig.device.events() == Lines{"PUBCOMP 7"});
  }
  SUBCASE("the session notes a write that ends after the connection") {
    const std::shared_ptr<OpenSession> open = rig.device.queue->open_session();
    rig.device.close(proto::CloseReason::client_closed);
    rig.qos2.reset();
    rig.settle();
    rig.answer(0);
    CHECK(open->session().unfinished->received.at(7).stored_seq == 9);
  }
}

TEST_CASE("mqtt qos 2: for version 3 a message that can never be stored is completed") {
  Qos2Rig rig(true, Device::Version::v311);
  rig.receive(7, "on");
  rig.answer(0, FakeJetStream::kReadOnly);
  rig.pass_a_second();
  CHECK(rig.device.events().empty());
  rig.answer(1, FakeJetStream::kTooLarge);
  rig.release(7);
  rig.answer(2, FakeJetStream::kTooLarge);
  CHECK(rig.device.events() == Lines{"PUBREC 7", "route on", "PUBCOMP 7"});
}

TEST_CASE("mqtt qos 2: version 3 is disconnected after a minute without PUBREC") {
  Qos2Rig rig(true, Device::Version::v311);
  rig.receive(7, "on");
  for (uint32_t second = 0; second < rig.jetstream.requests.size(); ++second) {
    REQUIRE(second < 70);
    rig.answer(second, FakeJetStream::kFull);
    CHECK(rig.device.events().empty());
    CHECK_FALSE(rig.device.pauses().any());
    rig.pass_a_second();
  }
  CHECK(rig.jetstream.requests.size() > 60);
  CHECK(rig.device.events() == Lines{"fail 151"});
}

TEST_CASE("mqtt qos 2: for version 3 a full store delays PUBREC") {
  Qos2Rig rig(true, Device::Version::v311);
  rig.receive(7, "on");
  rig.answer(0, FakeJetStream::kFull);
  CHECK(rig.qos2->publish_unreleased());
  rig.pass_a_second();
  CHECK(rig.device.events().empty());
  rig.answer(1);
  CHECK(rig.device.events() == Lines{"PUBREC 7"});
}

TEST_CASE("mqtt qos 2: messages that wait for room follow their client's PUBREL, in order") {
  Qos2Rig rig(true, Device::Version::v311);
  rig.receive(1, "stored");
  rig.answer(0);
  rig.receive(2, "refused");
  rig.answer(1, FakeJetStream::kFull);
  for (uint16_t packet_id = 3; packet_id < 2 * PendingWrites::kMaxUnits; ++packet_id)
    rig.receive(packet_id, "later");
  CHECK(rig.jetstream.requests.size() == 2);
  CHECK_FALSE(rig.device.pauses().any());
  rig.release(1);
  rig.answer(2);
  rig.answer(3, R"({"success":true})");
  rig.answer(4);
  CHECK(rig.device.events() == Lines{"PUBREC 1", "route stored", "PUBCOMP 1", "PUBREC 2"});
  REQUIRE(rig.jetstream.requests.size() == 7);
  CHECK(rig.jetstream.requests[5].subject == Records::received_subject("lamp", 3));
}

}  // namespace
}  // namespace pipit::mqtt::test
