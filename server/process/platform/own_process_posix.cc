#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

#include <algorithm>
#include <cerrno>

#include "server/process/platform/own_process.h"

namespace pipit {

void open_standard_streams() {
  for (int fd = 0; fd <= 2; ++fd)
    if (fcntl(fd, F_GETFD) < 0 && errno == EBADF && open("/dev/null", O_RDWR) < 0) return;
}

// The hard limit of macOS is "unlimited", but it refuses more than a number of its own.
void raise_descriptor_limit() {
  rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  while (limit.rlim_cur > before && setrlimit(RLIMIT_NOFILE, &limit) != 0)
    limit.rlim_cur = std::min<rlim_t>(limit.rlim_cur / 2, 1 << 20);
}

void ignore_broken_pipes() { signal(SIGPIPE, SIG_IGN); }

void return_free_memory() {
#ifdef __GLIBC__
  malloc_trim(0);
#endif
}

}  // namespace pipit
