// Decides whether the calling thread may make optional system calls. Any thread.
//
// A process cannot inspect its system call filter, and systemd's filters kill by default. If the filter allows these calls,
// set PIPIT_OPTIONAL_SYSCALLS=1. Do not cache has_call_filter(): a host can add a filter at any time, and to single threads.
//
// Inline, because the store does not link the transport.
#pragma once
#include <sys/prctl.h>

#include <cerrno>
#include <cstdlib>
#include <string_view>

namespace pipit::net {

inline bool has_call_filter() {
  const int mode = ::prctl(PR_GET_SECCOMP, 0L, 0L, 0L, 0L);
  return mode > 0 || (mode < 0 && errno != EINVAL);  // EINVAL: the kernel has no seccomp
}

// The next two read the environment, which a host may change on another thread. Do not call them periodically.

inline bool is_call_filter_harmless() {
  const char* const value = std::getenv("PIPIT_OPTIONAL_SYSCALLS");
  return value != nullptr && std::string_view(value) == "1";
}

// The filters of container runtimes allow setpriority, but many systemd units deny it with ~@resources.
// systemd sets INVOCATION_ID for each unit.
inline bool may_set_priority() {
  return !has_call_filter() || std::getenv("INVOCATION_ID") == nullptr || is_call_filter_harmless();
}

}  // namespace pipit::net
