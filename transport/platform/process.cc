#include "transport/platform/process.h"

#include <uv.h>

namespace pipit::net {

int process_id() { return uv_os_getpid(); }

int64_t used_cpu_ns() {
  uv_rusage_t usage{};
  uv_getrusage(&usage);
  const auto in_ns = [](const uv_timeval_t& time) {
    return (int64_t{time.tv_sec} * 1'000'000 + time.tv_usec) * 1000;
  };
  return in_ns(usage.ru_utime) + in_ns(usage.ru_stime);
}

int64_t resident_bytes() {
  size_t bytes = 0;
  return uv_resident_set_memory(&bytes) == 0 ? static_cast<int64_t>(bytes) : 0;
}

uint64_t physical_memory_bytes() { return uv_get_total_memory(); }

}  // namespace pipit::net
