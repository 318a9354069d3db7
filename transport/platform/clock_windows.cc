#include <uv.h>

#include <time.h>

#include "transport/platform/clock.h"
#include "transport/platform/coarse_clock.h"

namespace pipit::net {
namespace {

constexpr int64_t kNsPerTick = 100;

int64_t ticks_of(const FILETIME& time) {
  return int64_t{time.dwHighDateTime} << 32 | time.dwLowDateTime;
}

}  // namespace

int64_t monotonic_clock_ns() { return static_cast<int64_t>(uv_hrtime()); }
int64_t coarse_clock_ns() { return monotonic_clock_ns(); }

int64_t unix_clock_ns() {
  constexpr int64_t kTicksFrom1601To1970 = 116'444'736'000'000'000;
  FILETIME now;
  GetSystemTimePreciseAsFileTime(&now);
  return (ticks_of(now) - kTicksFrom1601To1970) * kNsPerTick;
}

int64_t thread_cpu_ns() {
  FILETIME began, ended, kernel{}, user{};
  GetThreadTimes(GetCurrentThread(), &began, &ended, &kernel, &user);
  return (ticks_of(kernel) + ticks_of(user)) * kNsPerTick;
}

std::string format_time(int64_t unix_ns, Zone zone, const char* format) {
  const time_t seconds = unix_ns / 1'000'000'000;
  tm parts{};
  if ((zone == Zone::utc ? gmtime_s(&parts, &seconds) : localtime_s(&parts, &seconds)) != 0)
    return {};
  char text[64];
  return {text, strftime(text, sizeof text, format, &parts)};
}

}  // namespace pipit::net
