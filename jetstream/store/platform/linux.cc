#include <fcntl.h>
#include <sys/quota.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "jetstream/store/platform/disk_calls.h"
#include "transport/platform/linux_call_filter.h"

namespace pipit::js::store {
namespace {

uint64_t left_of_quota([[maybe_unused]] int folder, [[maybe_unused]] int kind,
                       [[maybe_unused]] unsigned id) {
#ifdef SYS_quotactl_fd
  dqblk quota{};
  if (::syscall(SYS_quotactl_fd, folder, QCMD(Q_GETQUOTA, kind), id, &quota) == 0 &&
      quota.dqb_bhardlimit != 0) {
    constexpr uint64_t kQuotaBlock = 1024;
    const uint64_t most = quota.dqb_bhardlimit * kQuotaBlock;
    return most - std::min<uint64_t>(most, quota.dqb_curspace);
  }
#endif
  return UINT64_MAX;
}

}  // namespace

int sync_file_data(int file) { return ::fdatasync(file) == 0 ? 0 : errno; }
int sync_folder_names(int folder) { return ::fsync(folder) == 0 ? 0 : errno; }

int allocate_blocks(int file, uint64_t size) {
  const auto end = static_cast<off_t>(size);
  const int fault = ::posix_fallocate(file, 0, end);
  // XFS wants free space even for the blocks that the file has already.
  constexpr off_t kCountedBlock = 512;
  struct stat info;
  if ((fault != ENOSPC && fault != EDQUOT) || ::fstat(file, &info) != 0 || info.st_size == 0 ||
      info.st_blocks * kCountedBlock < info.st_size)
    return fault;
  return end <= info.st_size ? 0 : ::posix_fallocate(file, info.st_size, end - info.st_size);
}

// By syscall(), because musl has preadv2() only from 1.2.5 on. A 64-bit kernel ignores the second half of the offset.
ptrdiff_t read_cached(int file, std::span<std::byte> into, uint64_t offset) {
  constexpr long kNoWait = 8;  // RWF_NOWAIT
  iovec where{into.data(), into.size()};
  const long count = ::syscall(SYS_preadv2, long{file}, &where, 1L, static_cast<long>(offset),
                               static_cast<long>(offset >> 32), kNoWait);
  if (count >= 0) return count;
  return errno == EOPNOTSUPP || errno == ENOSYS ? -EAGAIN : -errno;
}

bool filter_allows_quotas() { return net::is_call_filter_harmless(); }

uint64_t left_of_quotas(int folder, bool is_allowed_by_filter) {
  if (!is_allowed_by_filter && net::has_call_filter()) return UINT64_MAX;
  return std::min(left_of_quota(folder, USRQUOTA, ::geteuid()),
                  left_of_quota(folder, GRPQUOTA, ::getegid()));
}

std::string boot_id() {
  const int file = ::open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
  if (file < 0) return {};
  std::string id(36, '\0');
  const bool whole = ::read(file, id.data(), id.size()) == static_cast<ssize_t>(id.size());
  ::close(file);
  return whole ? id : std::string();
}

}  // namespace pipit::js::store
