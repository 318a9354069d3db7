// Proves that lame duck mode spreads any number of clients over its duration, and does not exceed it.
#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <vector>

#include "server/broker/lame_duck.h"
#include "tests/server/small_broker.h"

namespace lame_duck_pace_test {

using namespace pipit;
using test::SmallBroker;

TEST_CASE("lame duck mode closes its last client shortly before the end of its duration") {
  constexpr int64_t kGraceNs = 5 * kNsPerMs, kDurationNs = 25 * kNsPerMs;
  for (const size_t count : {size_t{10}, size_t{20}, size_t{21}, size_t{39}, size_t{59}}) {
    CAPTURE(count);
    Options options;
    options.lame_duck_grace_period_ns = kGraceNs;
    options.lame_duck_duration_ns = kDurationNs;
    SmallBroker small(1, options);
    std::vector<SmallBroker::Pipe> clients(count);
    for (auto& each : clients) each = small.client(0);
    const int64_t began_ns = SmallBroker::now_ns();
    bool is_done = false;
    LameDuck lame_duck(small[0]);
    lame_duck.begin(
        [&small](const std::vector<Origin>& picked, const Reactor::Done& closed) {
          for (const Origin& each : picked)
            small[0].at(each.slot)->close(proto::CloseReason::server_shutdown);
          closed();
        },
        [&is_done] { is_done = true; });
    while (!is_done && SmallBroker::now_ns() < began_ns + kDurationNs) {
      SmallBroker::now_ns() += kNsPerMs / 10;
      small.settle();
    }
    CHECK(is_done);
    CHECK(SmallBroker::now_ns() - began_ns >= kDurationNs * 4 / 5);
  }
}

}  // namespace lame_duck_pace_test
