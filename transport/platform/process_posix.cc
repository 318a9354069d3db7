#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>

#include "pipit/result.h"
#include "transport/platform/process.h"

namespace pipit::net {

void protect_host_program() {}

void reserve_standard_descriptors() {
  for (int standard = 0; standard <= STDERR_FILENO; ++standard) {
    if (fcntl(standard, F_GETFD) >= 0) continue;
    int fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (fd < 0) fd = open("/", O_RDONLY | O_CLOEXEC);  // a chroot may have no devices
    if (fd > STDERR_FILENO) close(fd);                 // another thread has taken the number
  }
}

int check_descriptors_for_loop() {
  // The first loop of a process takes six, of which two stay with libuv.
  std::array<int, 6> taken{};
  size_t count = 0;
  while (count < taken.size() && (taken[count] = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)) >= 0)
    ++count;
  const int status = count < taken.size() && errno != EBADF ? -EMFILE : 0;
  while (count > 0) close(taken[--count]);
  return status;
}

std::optional<std::string> environment_variable(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

bool can_trust_proc() { return true; }

uint64_t open_files_limit() {
  rlimit limit{};
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? static_cast<uint64_t>(limit.rlim_cur) : 0;
}

size_t count_open_descriptors(int first, size_t count) {
  std::array<pollfd, kMaxCountedDescriptors> some{};
  PIPIT_ASSERT(count <= some.size());
  // macOS looks at a descriptor only if an event is asked for.
  for (size_t i = 0; i < count; ++i) some[i] = {first++, POLLIN, 0};
  if (poll(some.data(), static_cast<nfds_t>(count), 0) < 0) return 0;
  const auto is_closed = [](const pollfd& one) { return (one.revents & POLLNVAL) != 0; };
  return count - static_cast<size_t>(std::count_if(some.begin(), some.end(), is_closed));
}

}  // namespace pipit::net
