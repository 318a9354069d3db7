// Proves when a consumer with a rate limit, or one that replays, sends its next message.
#include "jetstream/consumer/pace.h"

#include <doctest/doctest.h>

namespace pace_test {

namespace {

using namespace pipit::js;

constexpr int64_t kSecond = 1'000'000'000;

TEST_CASE("a rate: so many bytes at once, and then as they are paid for") {
  ConsumerConfig config;
  config.rate_limit_bps = 8'000;  // 1000 bytes a second
  Pace pace(0, 500);
  CHECK(pace.may_go_at(config, 1, 0).ns() <= kSecond);
  pace.sent(config, 1000, 0,
            pipit::Instant(kSecond));  // larger than the bucket: waited for afterwards
  CHECK(pace.may_go_at(config, 2, 0).ns() == 3 * kSecond / 2);
  pace.sent(config, 100, 0, pipit::Instant(10 * kSecond));
  CHECK(pace.may_go_at(config, 3, 0).ns() < 10 * kSecond);
}

TEST_CASE("replay: with the gaps that there were, up to the end that there was") {
  ConsumerConfig config;
  config.replay_policy = ReplayPolicy::original;
  Pace pace(2, 500);
  CHECK(pace.may_go_at(config, 1, 5 * kSecond).ns() == 0);
  pace.sent(config, 10, 5 * kSecond, pipit::Instant(100 * kSecond));
  CHECK(pace.may_go_at(config, 2, 8 * kSecond).ns() == 103 * kSecond);
  CHECK(pace.may_go_at(config, 2, 5 * kSecond + 1000).ns() == 0);
  CHECK(pace.may_go_at(config, 3, 50 * kSecond).ns() == 0);  // came later
}

}  // namespace

}  // namespace pace_test
