// CpuMeter measures the current CPU usage of the process. Use it on one thread.
#pragma once
#include <cstdint>

#include "transport/platform/process.h"

namespace pipit {

using net::used_cpu_ns;

class CpuMeter {
 public:
  // `used_ns` is the CPU time that the process used before the server started.
  explicit CpuMeter(int64_t start_ns, int64_t used_ns = 0)
      : since_ns_(start_ns), used_ns_(used_ns) {}

  // Returns the percentage of one core used between the last two calls that were at least a second
  // apart. A dashboard that polls therefore gets the average of each interval.
  double percent(int64_t now_ns, int64_t used_ns);

 private:
  int64_t since_ns_, used_ns_;
  double percent_ = 0;
};

}  // namespace pipit
