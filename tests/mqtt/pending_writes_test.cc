#include "server/parts/mqtt/pending_writes.h"

#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "server/parts/mqtt/message_headers.h"
#include "tests/mqtt/fake_device.h"

namespace pipit::mqtt::test {
namespace {

struct WritesRig : DeviceRig {
  explicit WritesRig(Device::Version version = Device::Version::v5) : DeviceRig(version) {
    account.queues().be_kept();
  }
  void store(uint16_t packet_id, bool is_refused = false) {
    writes.store({.message = held.message, .slab = held.slab, .qos = 1, .is_refused = is_refused},
                 {}, packet_id);
    settle();
  }

  const HeldMessage held = own_copy("a", {}, plain_headers(1), "on");
  PendingWrites writes{device};
};

TEST_CASE("mqtt pending writes: PUBACK follows the write, in the order of the messages") {
  WritesRig rig;
  rig.store(1);
  rig.store(2, true);
  rig.store(3);
  REQUIRE(rig.jetstream.requests.size() == 2);
  CHECK(rig.jetstream.requests[0].subject == "$MQTT.msgs.a");
  rig.answer(1);
  CHECK(rig.device.events().empty());
  rig.answer(0);
  CHECK(rig.device.events() == Lines{"PUBACK 1", "PUBACK 2 reason 135", "PUBACK 3"});
  rig.store(4, true);
  CHECK(rig.device.events() == Lines{"PUBACK 4 reason 135"});
}

TEST_CASE("mqtt pending writes: a mapped message is stored under its new subject") {
  WritesRig rig;
  rig.writes.store({.message = rig.held.message, .slab = rig.held.slab, .qos = 1, .mapped = "b"},
                   {}, 1);
  REQUIRE(rig.jetstream.requests.size() == 1);
  CHECK(rig.jetstream.requests[0].subject == "$MQTT.msgs.b");
  rig.answer(0);
}

TEST_CASE("mqtt pending writes: another answer waits for them, and reading pauses meanwhile") {
  WritesRig rig;
  CHECK(rig.writes.send_after_pubacks("first"));
  rig.store(1);
  CHECK_FALSE(rig.writes.send_after_pubacks("second"));
  rig.pass_a_second();
  CHECK(rig.device.events() == Lines{"first"});
  CHECK(rig.device.pauses().has(Pause::mqtt_session));
  rig.answer(0);
  rig.pass_a_second();
  CHECK(rig.device.events() == Lines{"PUBACK 1", "second"});
  CHECK_FALSE(rig.device.pauses().any());
}

TEST_CASE("mqtt pending writes: a full store refuses a message of version 5") {
  WritesRig rig;
  rig.store(1);
  rig.answer(0, FakeJetStream::kFull);
  CHECK(rig.device.events() == Lines{"PUBACK 1 reason 151"});
}

TEST_CASE("mqtt pending writes: for version 3 they are repeated, and another answer may pass") {
  WritesRig rig(Device::Version::v311);
  rig.store(1);
  rig.answer(0, FakeJetStream::kFull);
  CHECK(rig.writes.send_after_pubacks("passes"));
  rig.pass_a_second();
  CHECK(rig.device.events() == Lines{"passes"});
  rig.answer(1);
  CHECK(rig.device.events() == Lines{"PUBACK 1"});
}

TEST_CASE("mqtt pending writes: version 3 is disconnected after a minute of failed writes") {
  for (const std::string_view error : {FakeJetStream::kFull, FakeJetStream::kReadOnly}) {
    WritesRig rig(Device::Version::v311);
    rig.store(1);
    for (size_t second = 0; second < rig.jetstream.requests.size(); ++second) {
      REQUIRE(second < 70);
      rig.answer(second, error);
      CHECK(rig.device.events().empty());
      CHECK_FALSE(rig.device.pauses().any());
      rig.pass_a_second();
    }
    CHECK(rig.jetstream.requests.size() > 60);
    CHECK(rig.device.events() == Lines{"fail 151"});
  }
}

TEST_CASE("mqtt pending writes: version 3 gets PUBACK for a message that can never be stored") {
  WritesRig rig(Device::Version::v311);
  const Incidents& incidents = rig.device.reactor().broker().incidents;
  rig.store(1);
  rig.answer(0, FakeJetStream::kTooLarge);
  CHECK(rig.device.events() == Lines{"PUBACK 1"});
  rig.pass_a_second();
  CHECK(incidents.failures().size() == 1);
  for (int second = 0; second < 601; ++second) rig.pass_a_second();
  CHECK(incidents.failures().empty());
  CHECK(rig.device.events().empty());
}

TEST_CASE("mqtt pending writes: too many pause the client until half of them are stored") {
  WritesRig rig;
  for (uint32_t i = 0; i < PendingWrites::kMaxUnits; ++i) {
    REQUIRE_FALSE(rig.device.pauses().any());
    REQUIRE(rig.writes.count_unstored(rig.held.message) == 1);
  }
  rig.writes.count_stored(PendingWrites::kMaxUnits / 2 - 1, {});
  rig.settle();
  CHECK(rig.device.pauses().has(Pause::mqtt_store));
  rig.writes.count_stored(1, {});
  rig.settle();
  CHECK_FALSE(rig.device.pauses().any());
}

}  // namespace
}  // namespace pipit::mqtt::test
