#include "server/parts/mqtt/send_window.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <vector>

#include "server/parts/mqtt/own_copy.h"

namespace pipit::mqtt::test {
namespace {

struct SmallWindow {
  explicit SmallWindow(uint32_t size) { (void)window.resize(size); }
  Sending message(uint8_t qos, uint64_t stream_seq = 0, Sender sender = kNoSender) const {
    return {.message = held.message,
            .slab = held.slab,
            .qos = qos,
            .stream_seq = stream_seq,
            .sender = sender};
  }

  const HeldMessage held = own_copy("a", {}, {}, "on");
  SendWindow window;
};

TEST_CASE("mqtt send window: its size is the lower limit of client and server") {
  SendWindow window;
  CHECK(window.resize(1'000'000));
  CHECK(window.size() == SendWindow::kLastQueuedId - 2);
  window.set_receive_maximum(5);
  CHECK_FALSE(window.resize(10));
  CHECK(window.size() == 5);
  CHECK_FALSE(window.resize(0));
  CHECK(window.size() == 1);
}

TEST_CASE("mqtt send window: messages wait in their order until an acknowledgement makes room") {
  SmallWindow small(1);
  SendWindow& window = small.window;
  CHECK(window.may_send(small.message(1), {}));
  window.add({0, 40'000, 1});
  CHECK_FALSE(window.may_send(small.message(1), {}));
  CHECK(window.may_send(small.message(0), {}));
  window.keep(copy_to_keep(small.message(1, 7)));
  window.keep(copy_to_keep(small.message(2, 8)));
  CHECK(window.waiting_bytes() == 2 * (sizeof(DueMessage) + 2));
  CHECK_FALSE(window.may_pop({}));
  CHECK_FALSE(window.remove(40'001));
  CHECK(window.remove(40'000));
  CHECK(window.room() == 0);
  CHECK_FALSE(window.may_send(small.message(1), {}));
  REQUIRE(window.may_pop({}));
  CHECK(window.pop().stream_seq == 7);
  CHECK(window.pop().stream_seq == 8);
  CHECK_FALSE(window.has_waiting());
  CHECK(window.room() == 1);
}

// The packet ids that are repeated in so many ticks.
std::vector<uint16_t> repeated_in(SendWindow& window, int ticks) {
  std::vector<uint16_t> ids;
  for (; ticks > 0; --ticks)
    window.tick([&](InflightMessage& flight, const DueMessage* copy) {
      CHECK((flight.received ? copy == nullptr : copy->packet_id == flight.packet_id));
      ids.push_back(flight.packet_id);
      return true;
    });
  return ids;
}

TEST_CASE("mqtt send window: it repeats what the client has missed, not what it has not reached") {
  using Ids = std::vector<uint16_t>;
  constexpr int kWait = SendWindow::kTicksPerAckWait;
  SmallWindow small(10);
  SendWindow& window = small.window;
  for (uint16_t id = 1; id <= 6; ++id) {
    window.add({0, id, 2});
    if (id != 5) window.keep_copy(small.message(2));
  }
  for (uint16_t id = 1; id <= 2; ++id) {
    CHECK(repeated_in(window, kWait - 1).empty());
    CHECK(window.remove(id));
  }
  window.note_answer(*window.find(4));
  window.find(4)->received = true;
  CHECK(repeated_in(window, kWait - 1) == Ids{3});
  CHECK(repeated_in(window, 3) == Ids{6, 4, 3});
  CHECK(window.copied_bytes() == 2 * (sizeof(DueMessage) + 2));
  CHECK((window.remove(6) && window.remove(3)));
  CHECK(window.copied_bytes() == 0);
}

TEST_CASE("mqtt send window: QoS 0 passes only live messages of other senders") {
  SmallWindow small(1);
  SendWindow& window = small.window;
  window.keep(copy_to_keep(small.message(1, 0, 11)));
  CHECK(window.may_send(small.message(0, 0, 12), {}));
  CHECK_FALSE(window.may_send(small.message(0, 0, 11), {}));
  CHECK_FALSE(window.may_send(small.message(0, 5, 12), {}));
  Sending retained = small.message(0);
  retained.is_state = true;
  CHECK_FALSE(window.may_send(retained, {}));
  window.keep(copy_to_keep(retained));
  CHECK_FALSE(window.may_send(small.message(0, 0, 12), {}));
}

TEST_CASE("mqtt send window: no packet id is used twice at a time") {
  SmallWindow small(10);
  SendWindow& window = small.window;
  constexpr uint16_t kFirstLive = SendWindow::kLastQueuedId + 1;
  const std::vector<Release> releases{{6, 7}, {0, kFirstLive + 1}};
  window.add({5, window.next_packet_id(5, releases), 1});
  REQUIRE(window.find_queued(5) != nullptr);
  CHECK(window.find_queued(5)->packet_id == 6);
  CHECK_FALSE(window.may_send(small.message(1, 5 + SendWindow::kLastQueuedId), releases));
  CHECK_FALSE(window.may_send(small.message(1, 6 + SendWindow::kLastQueuedId), releases));
  CHECK(window.may_send(small.message(1, 7 + SendWindow::kLastQueuedId), releases));

  window.add({0, window.next_packet_id(0, releases), 1});
  CHECK(window.find(kFirstLive) != nullptr);
  CHECK(window.next_packet_id(0, releases) == kFirstLive + 2);
  while (window.next_packet_id(0, releases) != UINT16_MAX) {
  }
  CHECK(window.next_packet_id(0, releases) == kFirstLive + 2);
}

TEST_CASE("mqtt send window: the session keeps what its queue will not send again") {
  SmallWindow small(10);
  SendWindow& window = small.window;
  window.add({1, 2, 1});
  window.add({2, 3, 2});
  window.add({3, 4, 2, true});
  Sending repeated = small.message(2, 4);
  repeated.duplicate = true;
  for (const Sending& each : {repeated, small.message(2, 5), small.message(0), small.message(1)})
    window.keep(copy_to_keep(each));
  Session session;
  window.leave_to(session);
  std::vector<uint64_t> unanswered;
  for (const InflightMessage& flight : session.make_unfinished().unanswered)
    unanswered.push_back(flight.stream_seq);
  CHECK(unanswered == std::vector<uint64_t>{2, 4});
  REQUIRE(session.unfinished->due.size() == 1);
  CHECK(session.unfinished->due[0].qos == 1);
  CHECK(session.unfinished->due[0].held.message.body() == "on");
  CHECK_FALSE(window.has_waiting());
}

}  // namespace
}  // namespace pipit::mqtt::test
