// The program `pipit`: its command line, its signals and its exit status.
#pragma once
#include <cstdint>

#include "server/broker/stats.h"

namespace pipit {

// Runs the program, and returns its exit status. Call it from main(), before any thread starts.
// `health_minute_ns`: see Broker::health_minute_ns.
int run_program(int argc, char** argv, int64_t health_minute_ns = kHealthMinuteNs);

}  // namespace pipit
