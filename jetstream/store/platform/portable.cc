// For macOS, FreeBSD and -Dplatform=posix.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#ifdef __APPLE__
#include <sys/sysctl.h>
#endif

#include <cerrno>

#include "jetstream/store/platform/disk_calls.h"

namespace pipit::js::store {

#ifdef __APPLE__
// fsync() leaves the data in the cache of the drive. It is all that some file systems, such as SMB, can do.
int sync_file_data(int file) {
  if (::fcntl(file, F_FULLFSYNC) == 0) return 0;
  if (errno != ENOTSUP && errno != ENOTTY && errno != EINVAL) return errno;
  return ::fsync(file) == 0 ? 0 : errno;
}

int sync_folder_names(int folder) { return sync_file_data(folder); }

int allocate_blocks(int file, uint64_t size) {
  struct stat info;
  if (::fstat(file, &info) != 0) return errno;
  const auto end = static_cast<off_t>(size);
  if (end <= info.st_size) return 0;
  fstore_t more{F_ALLOCATEALL, F_PEOFPOSMODE, 0, end - info.st_size, 0};
  return ::fcntl(file, F_PREALLOCATE, &more) != -1 && ::ftruncate(file, end) == 0 ? 0 : errno;
}

std::string boot_id() {
  char id[64];
  size_t size = sizeof id;
  if (::sysctlbyname("kern.bootsessionuuid", id, &size, nullptr, 0) != 0) return {};
  return {id, size};
}
#else
int sync_file_data(int file) { return ::fdatasync(file) == 0 ? 0 : errno; }
int sync_folder_names(int folder) { return ::fsync(folder) == 0 ? 0 : errno; }

int allocate_blocks(int file, uint64_t size) {
  return ::posix_fallocate(file, 0, static_cast<off_t>(size));
}

std::string boot_id() { return {}; }
#endif

ptrdiff_t read_cached(int, std::span<std::byte>, uint64_t) { return -EAGAIN; }
bool filter_allows_quotas() { return false; }

uint64_t left_of_quotas(int, bool) { return UINT64_MAX; }

}  // namespace pipit::js::store
