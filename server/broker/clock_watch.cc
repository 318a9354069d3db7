#include "server/broker/clock_watch.h"

#include <cstdlib>
#include <utility>

#include "protocol/instant.h"
#include "transport/platform/clock.h"

namespace pipit {
namespace {

int64_t measure_clock_offset_ns() {
  const auto both = ClockReading::of(&net::monotonic_clock_ns, &net::unix_clock_ns);
  return both.date_ns - both.monotonic_ns;
}

}  // namespace

ClockWatch::ClockWatch(std::function<void(int64_t)> on_step)
    : on_step_(std::move(on_step)), offset_ns_(measure_clock_offset_ns()) {}

int64_t ClockWatch::look() {
  if (std::abs(measure_clock_offset_ns() - offset_ns_) < kClockStepNs) return offset_ns_;
  const std::lock_guard lock(mutex_);
  // Another thread may have found this step, or a later one.
  const int64_t step_ns = measure_clock_offset_ns() - offset_ns_;
  if (std::abs(step_ns) < kClockStepNs) return offset_ns_;
  on_step_(step_ns);
  untaken_ns_.fetch_add(step_ns, std::memory_order_relaxed);
  return offset_ns_ += step_ns;
}

}  // namespace pipit
