#include "server/monitor/process_usage.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>

#include "server/files/read_file.h"
#include "server/monitor/control_groups.h"

namespace pipit {

int64_t resident_bytes() {
  int64_t pages = 0;
  if (std::FILE* f = std::fopen("/proc/self/statm", "re")) {
    if (std::fscanf(f, "%*d %" SCNd64, &pages) != 1) pages = 0;
    std::fclose(f);
  }
  return pages * sysconf(_SC_PAGESIZE);
}

uint64_t memory_limit_bytes(const std::string& root, std::string_view membership) {
  int64_t least = int64_t{sysconf(_SC_PHYS_PAGES)} * sysconf(_SC_PAGESIZE);
  for (const ControlGroup& group : control_groups(root, membership, "memory"))
    for (const int64_t bytes :
         numbers_in(group.folder + (group.version_2 ? "/memory.max" : "/memory.limit_in_bytes")))
      least = std::min(least, bytes);
  return static_cast<uint64_t>(std::max<int64_t>(least, 0));
}

uint64_t open_files_limit() {
  rlimit limit{};
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 0;
}

int lack_of_descriptors() {
  const int fd = eventfd(0, EFD_CLOEXEC);
  if (fd < 0) return errno == EMFILE || errno == ENFILE ? errno : 0;
  close(fd);
  return 0;
}

std::optional<uint64_t> open_files_by_kernel() {
  struct stat folder {};
  if (stat("/proc/self/fd", &folder) != 0 || folder.st_size <= 0) return std::nullopt;
  return static_cast<uint64_t>(folder.st_size);
}

// The limit may be a billion, so the size of the table of descriptors is the better end. It cannot be read if no
// descriptor is left, or without /proc.
OpenFileCount::OpenFileCount() : end_(std::min<uint64_t>(open_files_limit(), 1 << 20)) {
  constexpr std::string_view kField = "\nFDSize:";
  const auto status = read_file("/proc/self/status", size_t{1} << 16);
  if (!status.ok()) return;
  if (const size_t at = status.value().find(kField); at != std::string::npos)
    end_ = std::strtoull(status.value().c_str() + at + kField.size(), nullptr, 10);
}

bool OpenFileCount::step() {
  std::array<pollfd, 512> some{};
  // poll() refuses more entries than the process may have files.
  const size_t count = std::min<uint64_t>({some.size(), end_ - next_, open_files_limit()});
  for (size_t i = 0; i < count; ++i) some[i].fd = static_cast<int>(next_++);
  if (poll(some.data(), count, 0) >= 0)
    for (size_t i = 0; i < count; ++i) files_ += (some[i].revents & POLLNVAL) == 0 ? 1U : 0U;
  return next_ == end_ || count == 0;
}

}  // namespace pipit
