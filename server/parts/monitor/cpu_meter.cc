#include "server/parts/monitor/cpu_meter.h"

#include <cmath>

#include "pipit/options.h"

namespace pipit {

double CpuMeter::percent(int64_t now_ns, int64_t used_ns) {
  const int64_t span = now_ns - since_ns_;
  if (span < kNsPerSecond) return percent_;
  const double share = static_cast<double>(used_ns - used_ns_) / static_cast<double>(span);
  percent_ = std::floor(share * 1000) / 10;
  since_ns_ = now_ns;
  used_ns_ = used_ns;
  return percent_;
}

}  // namespace pipit
