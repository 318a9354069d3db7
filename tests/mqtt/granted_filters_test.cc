#include "server/parts/mqtt/granted_filters.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "server/parts/mqtt/message_headers.h"
#include "tests/mqtt/fake_device.h"

namespace pipit::mqtt::test {
namespace {

TEST_CASE("mqtt filters: they overlap once two of them can match one topic") {
  DeviceRig rig;
  rig.device.add_filter("a/+", {});
  rig.device.add_filter("b/+", {});
  CHECK_FALSE(rig.device.filters().may_overlap());
  rig.device.add_filter("+/c", {});
  CHECK(rig.device.filters().may_overlap());
}

TEST_CASE("mqtt filters: a message counts once, however many filters deliver it") {
  GrantedFilters filters;
  const HeldMessage first = own_copy("a", {}, {}, "on"), second = own_copy("a", {}, {}, "on");
  CHECK(filters.note_message(first.message, first.slab));
  CHECK_FALSE(filters.note_message(first.message, first.slab));
  CHECK(filters.note_message(second.message, second.slab));
  filters.forget_message();
  CHECK(filters.note_message(second.message, second.slab));
}

TEST_CASE("mqtt filters: No Local, and wildcards before '$'") {
  CHECK(Granted{.no_local = true}.accepts("$a", false));
  CHECK_FALSE(Granted{.no_local = true}.accepts("a", true));
  CHECK(Granted{.leading_wildcard = true}.accepts("a", true));
  CHECK_FALSE(Granted{.leading_wildcard = true}.accepts("$a", false));
}

TEST_CASE("mqtt filters: a queued message gets the highest QoS and all identifiers") {
  DeviceRig rig;
  FakeDevice& device = rig.device;
  device.open_session();
  device.add_filter("a/+", {.id = 1, .qos = 1, .way = Way::queue});
  device.add_filter("+/b", {.id = 2, .qos = 2, .way = Way::queue});
  device.add_filter("$share/g/a/b", {.id = 3, .qos = 1, .way = Way::queue, .shared = true});
  SUBCASE("among few filters") {}
  SUBCASE("among many filters") {
    for (size_t i = 0; i < GrantedFilters::kScanned; ++i)
      device.add_filter("other/x/" + std::to_string(i), {.id = 9, .qos = 1, .way = Way::queue});
  }
  Session& session = device.queue->session();
  session.consumer = Queues::new_name("lamp");
  session.subscriptions.find("+/b")->after_seq = 10;
  const auto match = [&](std::string_view subject, uint64_t seq, bool is_share = false) {
    const HeldMessage held = own_copy(subject, {}, plain_headers(2), "on");
    Sending sending{
        .message = held.message, .slab = held.slab, .stream_seq = seq, .is_share = is_share};
    std::vector<uint32_t> ids;
    if (!device.filters().match_queued(device, session, sending, ids)) return std::string();
    std::ranges::sort(ids);
    std::string text = "QoS " + std::to_string(sending.qos) + " for";
    for (const uint32_t id : ids) text += " " + std::to_string(id);
    return text;
  };
  CHECK(match("a.b", 11) == "QoS 2 for 1 2");
  CHECK(match("a.b", 10) == "QoS 1 for 1");
  CHECK(match("a.b", 11, true) == "QoS 1 for 3");
  CHECK(match("c.b", 10).empty());
  CHECK(match("c.d", 11).empty());
}

}  // namespace
}  // namespace pipit::mqtt::test
