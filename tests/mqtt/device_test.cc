#include "server/parts/mqtt/device.h"

#include <doctest/doctest.h>

#include <string>

#include "tests/mqtt/fake_device.h"

namespace pipit::mqtt::test {
namespace {

TEST_CASE("mqtt device: callbacks and tasks run only while the connection is open") {
  DeviceRig rig;
  int sum = 0;
  const auto add = rig.device.while_open([&](int more) { sum += more; });
  add(1);
  rig.device.post([&] { sum += 10; });
  CHECK(sum == 1);
  rig.settle();
  CHECK(sum == 11);
  rig.device.post([&] { sum += 100; });
  rig.device.close(proto::CloseReason::client_closed);
  rig.settle();
  add(1000);
  CHECK(sum == 11);
}

TEST_CASE("mqtt device: only version 5 gets a reason code") {
  for (const Device::Version version : {Device::Version::v311, Device::Version::v5}) {
    DeviceRig rig(version);
    rig.device.acknowledge(proto::mqtt::Packet::puback, 7, Device::Reason::not_authorized);
    CHECK(rig.device.events() ==
          Lines{version == Device::Version::v5 ? "PUBACK 7 reason 135" : "PUBACK 7"});
  }
}

TEST_CASE("mqtt device: the log gets only the first refusals") {
  Lines logged;
  Options options;
  options.log = [&](LogLevel, std::string_view line) {
    if (line.ends_with("refused again")) logged.emplace_back(line);
  };
  {
    DeviceRig rig(Device::Version::v5, options);
    for (int i = 0; i < 300; ++i) rig.device.log_refusal("refused again");
  }
  CHECK(logged.size() == Device::kRefusalsLogged);
}

}  // namespace
}  // namespace pipit::mqtt::test
