// Proves the rules and the bounds of PeerTime with a simulated event loop.
#include "protocol/peer_time.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <initializer_list>

namespace peer_time_test {

using pipit::PeerTime;
using pipit::PeerWait;
constexpr int64_t kMs = 1'000'000;

struct Loop {
  Loop() { run_after(0, 0); }
  void run_after(int64_t planned_ms, int64_t actual_ms) {
    time.note_sleep(planned_ms * kMs);
    now_ns += actual_ms * kMs;
    time.note_running(now_ns);
    time.note_poll(now_ns);
  }

  PeerTime time;
  int64_t now_ns = 0;
};

TEST_CASE("peer time: ordinary scheduling delays move no deadline") {
  Loop loop;
  for (int turn = 0; turn < 100; ++turn) loop.run_after(1000, 1050);
  CHECK(loop.time.deadline_ns({0, 30'000 * kMs}) == 30'000 * kMs);
  CHECK(loop.time.deadline_ns({loop.now_ns, INT64_MAX}) == PeerTime::kNever);
}

TEST_CASE("peer time: a pause extends only the waits that it interrupts") {
  Loop loop;
  loop.run_after(500, 500);
  loop.run_after(1000, 60'000);
  CHECK(loop.time.deadline_ns({0, 2000 * kMs}) == loop.now_ns + 1500 * kMs);
  CHECK(loop.time.deadline_ns({0, 501 * kMs}) == loop.now_ns + PeerTime::kShortestPauseNs);
  CHECK(loop.time.deadline_ns({0, 400 * kMs}) == 400 * kMs);
  CHECK(loop.time.deadline_ns({loop.now_ns, 400 * kMs}) == loop.now_ns + 400 * kMs);
  CHECK(loop.time.paused_ns(0) == 60'000 * kMs);
}

TEST_CASE("peer time: a wait is over only after a later poll of the sockets") {
  Loop loop;
  const PeerWait wait{0, 10 * kMs};
  loop.time.note_running(20 * kMs);
  CHECK_FALSE(loop.time.is_over(wait, 20 * kMs));
  loop.time.note_poll(20 * kMs);
  CHECK(loop.time.is_over(wait, 20 * kMs));
}

TEST_CASE(
    "peer time: a loop that is always late ends a wait within twice its span plus one pause") {
  for (const int64_t span_ms : {500, 2000, 30'000})
    for (int64_t pause_ms = 10; pause_ms <= 2 * span_ms; pause_ms += 70) {
      Loop loop;
      while (!loop.time.is_over({0, span_ms * kMs}, loop.now_ns)) loop.run_after(0, pause_ms);
      CAPTURE(span_ms);
      CAPTURE(pause_ms);
      REQUIRE(loop.now_ns >= span_ms * kMs);
      REQUIRE(loop.now_ns <= (2 * span_ms + pause_ms) * kMs);
    }
}

}  // namespace peer_time_test
