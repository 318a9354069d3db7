// CpuMeter: how busy the process is now. One thread.
#pragma once
#include <cstdint>

#include "transport/platform/process.h"

namespace pipit {

using net::used_cpu_ns;

class CpuMeter {
 public:
  // `used_ns`: by the program before the server began.
  explicit CpuMeter(int64_t start_ns, int64_t used_ns = 0)
      : since_ns_(start_ns), used_ns_(used_ns) {}

  // Percent of one core, between the last two calls that were a second or more apart. Who asks at intervals,
  // as dashboards do, is told of each interval.
  double percent(int64_t now_ns, int64_t used_ns);

 private:
  int64_t since_ns_, used_ns_;
  double percent_ = 0;
};

}  // namespace pipit
