// Proves the two thresholds by which reactors leave the shared thread and return, on an invented clock.
#include "server/process/sharing/sharing_rule.h"

#include <doctest/doctest.h>

namespace sharing_rule_test {

using namespace pipit;

constexpr int64_t kMsNs = 1'000'000, kLongNs = 250 * kMsNs;

struct SharedThread {
  // Each millisecond it turns reactors 1 and 2 for `percent` of the time. Returns those that leave.
  ReactorSet work(int milliseconds, int64_t percent) {
    ReactorSet leaving = 0;
    for (int i = 0; i < milliseconds; ++i, now_ns += kMsNs) {
      const int64_t end_ns = now_ns + kMsNs / 100 * percent;
      rule.note_wake(now_ns);
      leaving |= rule.note_turn(1, end_ns - 1);
      leaving |= rule.note_turn(2, end_ns);
      rule.note_sleep(end_ns);
    }
    return leaving;
  }
  // Turns `reactor` without a sleep. Returns those that leave.
  ReactorSet burst(size_t reactor, int milliseconds) {
    ReactorSet leaving = 0;
    rule.note_wake(now_ns);
    for (int i = 0; i < milliseconds; ++i) leaving |= rule.note_turn(reactor, now_ns += kMsNs);
    rule.note_sleep(now_ns);
    return leaving;
  }

  SharingRule rule;
  int64_t now_ns = 1000 * kMsNs;
};

TEST_CASE("sharing: reactors leave only a thread that hardly sleeps") {
  SharedThread thread;
  CHECK(thread.work(1000, 85) == 0);
  CHECK(thread.work(20, 95) == (only_reactor(1) | only_reactor(2)));
}

TEST_CASE("sharing: a burst after a long sleep moves only its reactor, after one short window") {
  SharedThread thread;
  CHECK(thread.work(1, 10) == 0);
  thread.now_ns += 5000 * kMsNs;
  CHECK(thread.burst(63, 7) == 0);
  thread.now_ns += 5000 * kMsNs;
  CHECK(thread.burst(63, 8) == only_reactor(63));
}

TEST_CASE("sharing: the lightest reactors return while they fit beside the shared load") {
  SharedThread thread;
  const ReactorSet alone = only_reactor(3) | only_reactor(4) | only_reactor(5);
  SharingRule::WorkTimes worked_ns{};
  CHECK(thread.rule.review(alone, worked_ns, thread.now_ns) == 0);  // their loads are not known yet

  CHECK(thread.work(250, 20) == 0);
  worked_ns[3] = kLongNs * 35 / 100;
  worked_ns[4] = kLongNs * 5 / 100;
  worked_ns[5] = kLongNs * 30 / 100;
  CHECK(thread.rule.review(alone, worked_ns, thread.now_ns) == (only_reactor(4) | only_reactor(5)));

  // Not even an idle one joins a thread that is stuck.
  thread.rule.note_wake(thread.now_ns);
  CHECK(thread.rule.review(only_reactor(3), worked_ns, thread.now_ns += kLongNs) == 0);
  thread.rule.note_sleep(thread.now_ns);
  CHECK(thread.rule.review(only_reactor(3), worked_ns, thread.now_ns += kLongNs) ==
        only_reactor(3));
}

}  // namespace sharing_rule_test
