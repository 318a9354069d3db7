// Proves the state machine of a consumer: floors, redelivery and its order, limits; and by random
// walks beside a small model that what is stored of it, whole or as changes, is what it was.
#include "jetstream/consumer/delivery_state.h"

#include <doctest/doctest.h>

#include <random>
#include <set>
#include <type_traits>
#include <vector>

#include "jetstream/store/varint.h"

namespace delivery_state_test {

namespace {

using namespace pipit::js;
using pipit::Instant;

constexpr int64_t kSecond = 1'000'000'000;

ConsumerConfig waits(int64_t ack_wait_ns, int64_t max_deliver = -1) {
  ConsumerConfig config;
  config.ack_policy = AckPolicy::explicitly;
  config.ack_wait_ns = ack_wait_ns;
  config.max_deliver = max_deliver;
  return config;
}

DeliveryState delivered(AckPolicy policy, uint64_t messages) {
  DeliveryState state(policy, 1);
  for (uint64_t seq = 1; seq <= messages; ++seq) CHECK(state.deliver(seq, Instant(kSecond)) == seq);
  return state;
}

DeliveryState delivered_and_done(uint64_t deliveries, uint64_t messages) {
  DeliveryState state(AckPolicy::explicitly, 1);
  DeliveryState::Values values;
  values.delivered = values.ack_floor = {deliveries, messages};
  state.set_values(values);
  return state;
}

TEST_CASE("the floor follows the first message that waits") {
  DeliveryState state = delivered(AckPolicy::explicitly, 4);
  CHECK(state.ack(2, 2));
  CHECK(state.ack_floor() == SequencePair{0, 0});
  CHECK(state.ack(1, 1));
  CHECK(state.ack_floor() == SequencePair{2, 2});
  CHECK_FALSE(state.ack(1, 1));  // once more
  CHECK_FALSE(state.ack(9, 9));  // never delivered
  CHECK(state.ack(3, 3));
  CHECK(state.ack(4, 4));
  CHECK(state.ack_floor() == SequencePair{4, 4});
}

TEST_CASE("policy all: one acknowledgement is for all before it") {
  DeliveryState state = delivered(AckPolicy::all, 5);
  CHECK(state.ack(3, 3));
  CHECK(state.ack_floor() == SequencePair{3, 3});
  CHECK(state.pending().size() == 2);
  CHECK_FALSE(state.ack(2, 2));
}

TEST_CASE("policy all: an acknowledgement of what a purge took changes nothing") {
  DeliveryState state = delivered(AckPolicy::all, 3);
  state.purged_below(4);
  state.reset(1);
  CHECK(state.deliver(4, Instant(kSecond)) == 1);
  CHECK(state.deliver(5, Instant(kSecond)) == 2);
  CHECK_FALSE(state.ack(3, 3));
  CHECK(state.ack_floor() == SequencePair{0, 0});
  CHECK(state.ack(4, 1));
  CHECK(state.ack_floor() == SequencePair{1, 4});
}

TEST_CASE("where it was told to begin is remembered") {
  DeliveryState state = delivered(AckPolicy::explicitly, 3);
  CHECK(state.begins_at() == 0);
  state.reset(3);
  const std::string whole = state.encode();
  DeliveryState again(AckPolicy::explicitly, 1);
  REQUIRE(again.decode(whole));
  CHECK(again.begins_at() == 3);
  CHECK_FALSE(again.decode(whole.substr(0, whole.size() - 1)));
  CHECK_FALSE(again.decode(whole + 'x'));
}

TEST_CASE("policy none: what is delivered is done") {
  DeliveryState state = delivered(AckPolicy::none, 3);
  CHECK(state.ack_floor() == state.delivered());
  CHECK(state.pending().empty());
  CHECK_FALSE(state.ack(1, 1));
}

TEST_CASE("what is not acknowledged in time comes again, in the order of the stream") {
  DeliveryState state = delivered(AckPolicy::explicitly, 3);
  std::vector<DeliveryState::Exceeded> exceeded;
  const ConsumerConfig config = waits(kSecond);
  CHECK(state.expire(config, Instant(2 * kSecond - 1), exceeded) > Instant());
  CHECK_FALSE(state.next_again());
  CHECK(state.nak(3));
  CHECK(state.expire(config, Instant(2 * kSecond), exceeded) == Instant());
  std::vector<uint64_t> order;
  while (const auto seq = state.next_again()) {
    CHECK(state.deliver_again(*seq, Instant(2 * kSecond)) == 4 + order.size());
    order.push_back(*seq);
  }
  CHECK(order == std::vector<uint64_t>{3, 1, 2});
  CHECK(state.redelivered() == 3);
  CHECK(state.deliveries(1) == 2);
  CHECK(state.ack(1, 5));
  CHECK(state.ack_floor() == SequencePair{1, 1});  // by the first delivery
}

TEST_CASE("of very many that wait some are looked at at a time") {
  constexpr uint64_t kMessages = 50'000, kAtOnce = 10'000;
  DeliveryState state(AckPolicy::explicitly, 1);
  for (uint64_t seq = 1; seq <= kMessages; ++seq) state.deliver(seq, Instant(kSecond));
  const ConsumerConfig config = waits(kSecond);
  std::vector<DeliveryState::Exceeded> exceeded;
  Instant now(2 * kSecond);
  CHECK(state.expire(config, now, exceeded) > now);
  CHECK(state.to_deliver_again() > 0);
  CHECK(state.to_deliver_again() <= kAtOnce);
  // One that was looked at gets another time meanwhile, and is not forgotten.
  CHECK(state.nak(1, kSecond, config, now));
  for (Instant next = now; next; now = std::max(now, next)) {
    const size_t before = state.to_deliver_again();
    next = state.expire(config, now, exceeded);
    CHECK(state.to_deliver_again() <= before + kAtOnce);
    REQUIRE(now < Instant(9 * kSecond));
  }
  CHECK(state.to_deliver_again() == kMessages);
  CHECK(now >= Instant(3 * kSecond));
}

TEST_CASE("a late acknowledgement takes a message off the list of those that come again") {
  DeliveryState state = delivered(AckPolicy::explicitly, 1);
  CHECK(state.nak(1));
  CHECK(state.ack(1, 1));
  CHECK_FALSE(state.next_again());
}

TEST_CASE("progress and a delay move the time") {
  DeliveryState state = delivered(AckPolicy::explicitly, 2);
  std::vector<DeliveryState::Exceeded> exceeded;
  const ConsumerConfig config = waits(kSecond);
  CHECK(state.progress(1, Instant(5 * kSecond)));
  CHECK(state.nak(2, 3 * kSecond, config, Instant(5 * kSecond)));
  state.expire(config, Instant(6 * kSecond - 1), exceeded);
  CHECK_FALSE(state.next_again());
  state.expire(config, Instant(6 * kSecond), exceeded);
  CHECK(state.next_again() == 1);
  state.deliver_again(1, Instant(6 * kSecond));
  state.expire(config, Instant(8 * kSecond), exceeded);
  CHECK(state.next_again() == 1);
  CHECK(state.to_deliver_again() == 2);
}

TEST_CASE("max_deliver: then it is left alone, but remembered") {
  for (const bool by_nak : {false, true}) {
    DeliveryState state = delivered(AckPolicy::explicitly, 1);
    const ConsumerConfig config = waits(kSecond, 1);
    std::vector<DeliveryState::Exceeded> exceeded;
    if (by_nak) {
      CHECK(state.nak(1));
      CHECK(state.give_up(config, 1)->deliveries == 1);
    } else {
      state.expire(config, Instant(3 * kSecond), exceeded);
      REQUIRE(exceeded.size() == 1);
      CHECK(exceeded[0].deliveries == 1);
    }
    CHECK(state.is_parked(1));
    CHECK_FALSE(state.nak(1));
    state.exceed(1);
    CHECK(state.given_up() == 1);
    CHECK(state.pending().empty());
    CHECK(state.redelivered() == 1);
    CHECK(state.ack_floor() == SequencePair{1, 1});
    CHECK(state.ack(1, 1) == false);  // late, and then it is forgotten
    CHECK(state.redelivered() == 0);
  }
}

TEST_CASE("very many messages that were given up take little room") {
  constexpr uint64_t kMessages = 3'000'000;
  std::string whole;
  // A version, what was delivered and acknowledged, no message that waits, one run of counts, no begin.
  for (const uint64_t value : {uint64_t{3}, kMessages, kMessages, kMessages, kMessages, uint64_t{0},
                               uint64_t{1}, uint64_t{1}, kMessages - 1, uint64_t{1}, uint64_t{0}})
    put_varint(whole, value);
  DeliveryState state(AckPolicy::explicitly, 1);
  REQUIRE(state.decode(whole));
  CHECK(state.encode() == whole);
  CHECK(state.redelivered() == kMessages);
  CHECK(state.needs(kMessages));
  state.forget({1, kMessages - 2});
  CHECK(state.redelivered() == 2);
  CHECK_FALSE(state.needs(1));
  // Earlier releases read it again.
  DeliveryState again(AckPolicy::explicitly, 1);
  REQUIRE(again.decode(state.encode()));
  CHECK(again.redelivered() == 2);
  CHECK(state.encode().front() == 1);
}

TEST_CASE("messages that were given up between others take a few bits each") {
  constexpr uint64_t kMessages = 140'000;
  DeliveryState state(AckPolicy::explicitly, 1);
  for (uint64_t seq = 1; seq <= kMessages; ++seq) {
    state.deliver(seq, Instant(kSecond));
    if (seq % 1000 == 0) state.deliver_again(seq, Instant(kSecond));
    if (seq % 2 == 0)
      state.exceed(seq);
    else
      state.ack(seq, seq);
  }
  DeliveryState again(AckPolicy::explicitly, 1);
  REQUIRE(again.decode(state.encode()));
  for (DeliveryState* const each : {&state, &again}) {
    CHECK(each->given_up() == kMessages / 2);
    CHECK(each->memory_bytes() < kMessages / 4);
    CHECK(each->deliveries(1000) == each->deliveries(1002) + 1);
    each->forget({999, 131'999});
    CHECK(each->given_up() == kMessages / 2 - 65'500);
    CHECK(each->next_counted(999) == 132'000);
    CHECK_FALSE(each->needs(70'000));
    each->forget({0, kMessages});
    CHECK(each->memory_bytes() == 0);
  }
}

TEST_CASE("many messages that are due together are queued in steps, without a rest") {
  constexpr uint64_t kCount = 10'000;
  DeliveryState state = delivered(AckPolicy::explicitly, kCount);
  std::vector<DeliveryState::Exceeded> exceeded;
  const Instant now(2 * kSecond);
  CHECK(state.expire(waits(kSecond), now, exceeded) <= now + 1);
  CHECK(state.pending().find(kCount)->second.queued == 0);
  state.expire(waits(kSecond), now, exceeded);
  CHECK(state.pending().find(kCount)->second.queued != 0);
}

TEST_CASE("backoff: each delivery has its own wait, the last one for good") {
  DeliveryState state = delivered(AckPolicy::explicitly, 1);
  ConsumerConfig config = waits(kSecond);
  config.backoff_ns = {kSecond, 5 * kSecond};
  std::vector<DeliveryState::Exceeded> exceeded;
  state.expire(config, Instant(2 * kSecond), exceeded);
  REQUIRE(state.next_again() == 1);
  state.deliver_again(1, Instant(2 * kSecond));
  for (const int64_t from : {2, 7}) {
    state.expire(config, Instant((from + 5) * kSecond - 1), exceeded);
    CHECK_FALSE(state.next_again());
    state.expire(config, Instant((from + 5) * kSecond), exceeded);
    REQUIRE(state.next_again() == 1);
    state.deliver_again(1, Instant((from + 5) * kSecond));
  }
}

TEST_CASE("a delivery that the program did not get does not count") {
  const ConsumerConfig config = waits(kSecond, 1);
  DeliveryState state = delivered(AckPolicy::explicitly, 2);
  for (int times = 0; times < 3; ++times) {
    CHECK(state.give_back(1));
    CHECK(state.deliveries(1) == 0);
    CHECK(state.redelivered() == 0);
    DeliveryState again(AckPolicy::explicitly, 1);
    REQUIRE(again.decode(state.encode()));
    CHECK(again.deliveries(1) == 0);
    REQUIRE(state.next_again() == 1);
    CHECK_FALSE(state.give_up(config, 1).has_value());
    state.deliver_again(1, Instant(kSecond));
    CHECK(state.deliveries(1) == 1);
  }
  CHECK(state.ack(1, 1));
  CHECK_FALSE(state.give_back(1));
  CHECK(state.give_back(2));
  CHECK(state.removed(2));
  CHECK(state.encode() == delivered_and_done(5, 2).encode());
}

TEST_CASE("a stream that ends earlier than the consumer knew takes it back") {
  DeliveryState state = delivered(AckPolicy::explicitly, 5);
  CHECK(state.ack(1, 1));
  state.roll_back(3);
  CHECK(state.delivered().stream == 3);
  CHECK(state.pending().size() == 2);
  CHECK(state.ack(2, 2));
  CHECK(state.ack(3, 3));
  CHECK(state.ack_floor().stream == 3);
}

// Nothing that takes or compares the time of a wait accepts a date.
static_assert(!std::is_convertible_v<int64_t, Instant> && !std::is_convertible_v<Instant, int64_t>);

TEST_CASE("waits are stored as dates, by the clock as it is set then") {
  ClockOffset clock(1000 * kSecond);
  DeliveryState state(AckPolicy::explicitly, 1);
  state.use_clock(clock);
  state.deliver(1, Instant(5 * kSecond));
  state.deliver(2, Instant(5 * kSecond));
  CHECK(state.nak(2));
  CHECK(state.values().pending.at(1).at_ns == 1005 * kSecond);
  clock.set(9000 * kSecond);
  DeliveryState again(AckPolicy::explicitly, 1);
  REQUIRE(again.decode(state.encode()));
  CHECK(again.values().pending.at(1).at_ns == 9005 * kSecond);
  // The machine has just booted, 15 seconds after the delivery.
  const ClockOffset rebooted(9019 * kSecond);
  again.use_clock(rebooted);
  std::vector<DeliveryState::Exceeded> exceeded;
  CHECK(again.expire(waits(30 * kSecond), Instant(kSecond), exceeded) == Instant(16 * kSecond));
  CHECK(again.next_again() == 2);
}

TEST_CASE("texts that are no state are refused") {
  DeliveryState state = delivered(AckPolicy::explicitly, 3);
  const std::string whole = state.encode();
  for (size_t size = 0; size < whole.size(); ++size)
    CHECK_FALSE(DeliveryState(AckPolicy::explicitly, 1).decode(whole.substr(0, size)));
  CHECK_FALSE(DeliveryState(AckPolicy::explicitly, 1).decode(whole + 'x'));
  CHECK_FALSE(DeliveryState(AckPolicy::explicitly, 1).apply("?\x01"));
}

// What one would write without a thought for speed, for policy explicit.
struct Model {
  std::set<uint64_t> waiting;
  std::map<uint64_t, uint64_t> deliveries;
  uint64_t last = 0;
};

TEST_CASE("random walks: as the model has it, and as it was after each restart") {
  for (uint32_t seed = 1; seed <= 40; ++seed) {
    std::mt19937 random(seed);
    const auto below = [&](uint64_t n) {
      return std::uniform_int_distribution<uint64_t>(0, n - 1)(random);
    };
    DeliveryState state(AckPolicy::explicitly, 1);
    std::string whole = state.encode();
    std::vector<std::string> changes;
    const ConsumerConfig config = waits(kSecond);
    std::vector<DeliveryState::Exceeded> exceeded;
    Model model;
    Instant now(kSecond);
    for (int step = 0; step < 400; ++step) {
      now = now + static_cast<int64_t>(below(20)) * kSecond / 40;
      const uint64_t any = 1 + below(model.last + 1);
      bool is_noted = true;
      switch (below(8)) {
        case 0:
        case 1:
          model.last += 1 + below(3);
          state.deliver(model.last, now);
          model.waiting.insert(model.last);
          model.deliveries[model.last] = 1;
          break;
        case 2:
        case 3:
          CHECK(state.ack(any, 0) == (model.waiting.erase(any) > 0));
          break;
        case 4:
          CHECK(state.nak(any) == model.waiting.contains(any));
          break;
        case 5:
          CHECK(state.progress(any, now) == model.waiting.contains(any));
          break;
        case 6:
          is_noted = false;
          CHECK(state.give_back(any) == model.waiting.contains(any));
          if (model.waiting.contains(any) && model.deliveries[any] > 0) --model.deliveries[any];
          break;
        default:
          state.expire(config, now, exceeded);
          if (const auto seq = state.next_again()) {
            CHECK(model.waiting.contains(*seq));
            state.deliver_again(*seq, now);
            ++model.deliveries[*seq];
          }
      }
      changes.push_back(state.take_changes());
      REQUIRE(state.pending().size() == model.waiting.size());
      CHECK(state.delivered().stream == model.last);
      CHECK(state.ack_floor().stream <=
            (model.waiting.empty() ? model.last : *model.waiting.begin() - 1));
      for (const uint64_t seq : model.waiting)
        CHECK(state.deliveries(seq) == model.deliveries[seq]);
      // Changes add up, so what one of them has wrong still shows a few steps later.
      const bool anew = below(50) == 0 || !is_noted;
      if (!anew && step % 8 != 0) continue;
      DeliveryState again(AckPolicy::explicitly, 1);
      REQUIRE(again.decode(whole));
      for (const std::string& each : changes) REQUIRE(again.apply(each));
      CHECK_FALSE(again.has_changed());
      if (is_noted) REQUIRE(again.encode() == state.encode());
      if (!anew) continue;
      whole = state.encode();
      changes.clear();
    }
    CHECK(exceeded.empty());
  }
}

}  // namespace

}  // namespace delivery_state_test
