#include <poll.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "pipit/result.h"
#include "transport/platform/process.h"

namespace pipit::net {

void protect_host_program() {}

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
