// Runs a workload on nats-server's Sublist, in the program that sublist/build.sh builds.
#pragma once
#include <cstdint>
#include <optional>

#include "bench/routing/measurement.h"

namespace pipit::routing {

// The environment variable with the path of that program.
inline constexpr const char* kSublistProgram = "SUBLIST_BENCH";

struct SublistMeasurement {
  uint64_t subscribers = 0;  // as in Measurement
  double ns = 0;             // as in Timing
};

// Returns nothing if the program cannot start or fails.
std::optional<SublistMeasurement> measure_sublist(const Workload& workload,
                                                  const Settings& settings,
                                                  size_t counted_subjects);

}  // namespace pipit::routing
