#include <sys/statvfs.h>

#include "transport/platform/file.h"

namespace pipit::net {

std::optional<DiskSize> disk_size(const std::string& folder) {
  struct statvfs disk{};
  if (statvfs(folder.c_str(), &disk) != 0) return std::nullopt;
  const uint64_t block = disk.f_frsize;
  return DiskSize{block * disk.f_blocks, block * disk.f_bavail};
}

}  // namespace pipit::net
