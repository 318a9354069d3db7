#include "server/files/process_usage.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>

#include "server/files/control_groups.h"
#include "server/files/read_file.h"
#include "transport/descriptor_reserve.h"
#include "transport/platform/file.h"
#include "transport/platform/socket.h"

namespace pipit {

uint64_t memory_limit_bytes(const std::string& root, std::string_view membership) {
  auto least = static_cast<int64_t>(net::physical_memory_bytes());
  for (const ControlGroup& group : control_groups(root, membership, "memory"))
    // Beyond memory.high the kernel slows the process down until it hardly runs.
    for (const char* const file : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"})
      for (const int64_t bytes : numbers_in(group.folder + file)) least = std::min(least, bytes);
  return static_cast<uint64_t>(std::max<int64_t>(least, 0));
}

int lack_of_descriptors() {
  const int fd = net::open_spare_descriptor();
  if (fd < 0) return fd == -EMFILE || fd == -ENFILE ? -fd : 0;
  net::close_socket(fd);
  return net::DescriptorReserve::contains(fd) ? EMFILE : 0;
}

std::optional<uint64_t> open_files_by_kernel() {
  const auto folder = net::file_status("/proc/self/fd");
  if (!folder || folder->size == 0) return std::nullopt;
  return folder->size;
}

// The limit may be a billion, so the size of the descriptor table is a better bound. That size is
// unavailable without /proc or a free descriptor.
OpenFileCount::OpenFileCount() : end_(std::min<uint64_t>(open_files_limit(), 1 << 20)) {
  constexpr std::string_view kField = "\nFDSize:";
  const auto status = read_file("/proc/self/status", size_t{1} << 16);
  if (!status.ok()) return;
  if (const size_t at = status.value().find(kField); at != std::string::npos)
    end_ = std::strtoull(status.value().c_str() + at + kField.size(), nullptr, 10);
}

bool OpenFileCount::step() {
  const auto count = static_cast<size_t>(
      std::min<uint64_t>({net::kMaxCountedDescriptors, end_ - next_, open_files_limit()}));
  files_ += net::count_open_descriptors(static_cast<int>(next_), count);
  next_ += count;
  return next_ == end_ || count == 0;
}

}  // namespace pipit
