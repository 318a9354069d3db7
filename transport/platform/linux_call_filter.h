// Whether this thread may make the system calls that Pipit can do without. Any thread.
//
// A process cannot inspect its system call filter, and systemd's filters kill by default. Whoever installs a harmless one
// sets PIPIT_OPTIONAL_SYSCALLS=1. Do not cache the results: a host can add a filter at any time, and to single threads.
//
// Inline, because the store does not link the transport.
#pragma once
#include <sys/prctl.h>

#include <cerrno>
#include <cstdlib>
#include <string_view>

namespace pipit::net {

// For calls that common filters lack, such as quotactl_fd.
inline bool may_make_optional_calls() {
  static const bool is_allowed = [] {
    const char* const value = std::getenv("PIPIT_OPTIONAL_SYSCALLS");
    return value != nullptr && std::string_view(value) == "1";
  }();
  if (is_allowed) return true;
  const int mode = ::prctl(PR_GET_SECCOMP, 0L, 0L, 0L, 0L);
  return mode == 0 || (mode < 0 && errno == EINVAL);  // EINVAL: the kernel has no seccomp
}

// The filters of container runtimes allow setpriority, but many systemd units deny it with ~@resources.
// systemd sets INVOCATION_ID for each unit.
inline bool may_set_priority() {
  static const bool is_unit = std::getenv("INVOCATION_ID") != nullptr;
  return !is_unit || may_make_optional_calls();
}

}  // namespace pipit::net
