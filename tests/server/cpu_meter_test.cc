// Proves that monitoring tells how busy the server is now, not what it was on average since its start.
#include "server/parts/monitor/cpu_meter.h"

#include <doctest/doctest.h>

#include "pipit/options.h"

namespace cpu_meter_test {

using pipit::kNsPerSecond;

TEST_CASE("a meter tells the CPU of the time since it was last asked") {
  constexpr int64_t kStart = 100 * kNsPerSecond;
  pipit::CpuMeter meter(kStart);
  CHECK(meter.percent(kStart + kNsPerSecond / 2, kNsPerSecond / 2) == 0);  // too soon to say
  CHECK(meter.percent(kStart + 1000 * kNsPerSecond, 10 * kNsPerSecond) == 1);
  // Two cores, for ten seconds.
  CHECK(meter.percent(kStart + 1010 * kNsPerSecond, 30 * kNsPerSecond) == 200);
  CHECK(meter.percent(kStart + 1010 * kNsPerSecond + 1, 31 * kNsPerSecond) == 200);
  CHECK(meter.percent(kStart + 1020 * kNsPerSecond, 30 * kNsPerSecond) == 0);
}

TEST_CASE("it does not count what a program has used before it began its server") {
  pipit::CpuMeter meter(100 * kNsPerSecond, 5000 * kNsPerSecond);
  CHECK(meter.percent(110 * kNsPerSecond, 5001 * kNsPerSecond) == 10);
}

}  // namespace cpu_meter_test
