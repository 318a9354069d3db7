#include <time.h>

#include "transport/platform/clock.h"
#include "transport/platform/coarse_clock.h"

namespace pipit::net {
namespace {

int64_t read_clock_ns(clockid_t clock) {
  timespec now;
  clock_gettime(clock, &now);
  return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

}  // namespace

int64_t monotonic_clock_ns() { return read_clock_ns(CLOCK_MONOTONIC); }
int64_t unix_clock_ns() { return read_clock_ns(CLOCK_REALTIME); }
int64_t thread_cpu_ns() { return read_clock_ns(CLOCK_THREAD_CPUTIME_ID); }

int64_t coarse_clock_ns() {
#ifdef CLOCK_MONOTONIC_COARSE
  return read_clock_ns(CLOCK_MONOTONIC_COARSE);
#else
  return monotonic_clock_ns();
#endif
}

std::string format_time(int64_t unix_ns, Zone zone, const char* format) {
  const auto seconds = static_cast<time_t>(unix_ns / 1'000'000'000);
  tm parts{};
  if (zone == Zone::utc)
    gmtime_r(&seconds, &parts);
  else
    localtime_r(&seconds, &parts);
  char text[64];
  return {text, strftime(text, sizeof text, format, &parts)};
}

}  // namespace pipit::net
