// ClockSteps: sets a simulated clock now and then: both ways, by seconds, hours or years, and to 1970. It has random numbers
// of its own, so a seed does the same things with and without steps.
#pragma once
#include <array>
#include <cstdint>
#include <random>

#include "tests/sim/sim_vfs.h"

namespace pipit::sim {

class ClockSteps {
 public:
  ClockSteps(SimClock& clock, uint64_t seed) : clock_(clock), random_(seed) {}

  // Steps with a chance of one in `one_in`. True: it has.
  bool maybe(uint64_t one_in) {
    constexpr int64_t kSecondNs = 1'000'000'000, kHourNs = 3600 * kSecondNs;
    constexpr int64_t kYearNs = 8760 * kHourNs;
    constexpr std::array<int64_t, 4> kUnitsNs{kSecondNs, kHourNs, 24 * kHourNs, kYearNs};
    if (random_() % one_in != 0) return false;
    const int64_t unit_ns = kUnitsNs[static_cast<size_t>(random_() % kUnitsNs.size())];
    const int64_t step_ns = static_cast<int64_t>(1 + random_() % 40) * unit_ns;
    const bool is_back = random_() % 2 == 0 || clock_.wall > 150 * kYearNs;
    clock_.wall += is_back ? -step_ns : step_ns;
    if (clock_.wall < kHourNs || random_() % 16 == 0) clock_.wall = kHourNs;
    return true;
  }

 private:
  SimClock& clock_;
  std::mt19937_64 random_;
};

}  // namespace pipit::sim
