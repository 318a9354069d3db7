// Clocks and dates, in 64 bits on every CPU. Any thread.
#pragma once
#include <chrono>
#include <cstdint>
#include <string>

namespace pipit::net {

int64_t monotonic_clock_ns();
// Since 1970, by the system's clock, which may be set at any time.
int64_t unix_clock_ns();
// CPU time of the calling thread.
int64_t thread_cpu_ns();

enum class Zone : bool { utc, local };
// `format` as for strftime() of C89, for at most 63 bytes.
std::string format_time(int64_t unix_ns, Zone zone, const char* format);

// Seconds since 1970 of a time in UTC; months and days count from 1. timegm() ends in 2038 where time_t has 32 bits.
inline int64_t unix_seconds_of(int year, int month, int day, int hour, int minute, int second) {
  const std::chrono::sys_days date = std::chrono::year(year) / month / day;
  return ((int64_t{date.time_since_epoch().count()} * 24 + hour) * 60 + minute) * 60 + second;
}

}  // namespace pipit::net
