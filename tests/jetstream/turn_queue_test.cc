// The order in which waiting consumers get room to deliver.
#include "jetstream/stream/turn_queue.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <map>
#include <vector>

namespace pipit::js::turn_queue_test {
namespace {

constexpr size_t kTurn = 250'000;

struct FakeConsumer {
  Bottleneck client = 1;
  size_t turn_bytes = kTurn, delivered = 0, runs = 0;
  Consumer* key() { return reinterpret_cast<Consumer*>(this); }
};

struct FakeHost {
  // Returns false if the consumer has to wait.
  bool run(FakeConsumer& consumer) {
    ++consumer.runs;
    const bool is_full = full[consumer.client];
    const size_t bytes = is_full ? 0 : std::min(window, consumer.turn_bytes);
    window -= bytes;
    consumer.delivered += bytes;
    queue.count(bytes);
    const bool waits = bytes < consumer.turn_bytes;
    if (waits) queue.bottlenecks().push_back(is_full ? consumer.client : kSharedBottleneck);
    queue.end_turn(nullptr, consumer.key());
    return !waits;
  }
  void open(Bottleneck bottleneck, size_t bytes) {
    window = bytes;
    full[bottleneck] = false;
    queue.open(bottleneck);
    std::vector<FakeConsumer*> served;
    queue.serve([&](Consumers*, Consumer* key) {
      auto* const consumer = reinterpret_cast<FakeConsumer*>(key);
      if (run(*consumer)) served.push_back(consumer);
    });
    window = 0;
    for (FakeConsumer* const consumer : served) run(*consumer);
  }

  TurnQueue queue;
  std::map<Bottleneck, bool> full;
  size_t window = 0;
};

TEST_CASE("turn queue: consumers get equal shares, even if their turns differ") {
  FakeHost host;
  std::array<FakeConsumer, 8> consumers;
  consumers[3].turn_bytes = kTurn / 3;
  for (FakeConsumer& each : consumers) host.run(each);
  for (int i = 0; i < 400; ++i) host.open(kSharedBottleneck, kTurn + 10'000);
  const auto [least, most] = std::ranges::minmax(consumers, {}, &FakeConsumer::delivered);
  CHECK(least.delivered > 0);
  CHECK(most.delivered - least.delivered <= kTurn);
}

TEST_CASE("turn queue: a stalled client costs no turns, and catches up only a little") {
  FakeHost host;
  FakeConsumer stalled{.client = 2}, busy;
  host.full[2] = true;
  host.run(stalled);
  host.run(busy);
  for (int i = 0; i < 100; ++i) host.open(kSharedBottleneck, kTurn);
  CHECK(stalled.runs == 1);
  CHECK(busy.delivered == 100 * kTurn);
  host.open(2, 0);
  for (int i = 0; i < 20; ++i) host.open(kSharedBottleneck, kTurn);
  CHECK(stalled.delivered >= 10 * kTurn);
  CHECK(busy.delivered >= 106 * kTurn);
}

TEST_CASE("turn queue: the line of a client continues when the window opens") {
  FakeHost host;
  std::array<FakeConsumer, 4> consumers;
  host.full[1] = true;
  for (FakeConsumer& each : consumers) host.run(each);
  host.open(1, 0);
  CHECK(consumers[3].runs == 1);
  host.open(kSharedBottleneck, 4 * kTurn);
  for (const FakeConsumer& each : consumers) CHECK(each.delivered == kTurn);
}

TEST_CASE("turn queue: short-lived consumers do not starve an old one") {
  FakeHost host;
  FakeConsumer old;
  host.run(old);
  for (int i = 0; i < 200; ++i) {
    FakeConsumer brief;
    host.run(brief);
    host.open(kSharedBottleneck, kTurn);
    host.queue.forget(brief.key());
  }
  CHECK(old.delivered >= 3 * kTurn);
}

}  // namespace
}  // namespace pipit::js::turn_queue_test
