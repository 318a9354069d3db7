#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif
#ifdef __linux__
#include <sys/prctl.h>
#endif

#include <algorithm>
#include <cerrno>
#include <cstdlib>

#include "server/buffers/budget/limit_sizes.h"
#include "server/process/platform/own_process.h"
#include "transport/platform/file.h"

namespace pipit {

void open_standard_streams() {
  for (int fd = 0; fd <= 2; ++fd)
    if (fcntl(fd, F_GETFD) < 0 && errno == EBADF && open("/dev/null", O_RDWR) < 0) return;
}

std::string program_name(std::string_view path) {
  return std::string(path.substr(path.rfind('/') + 1));
}

// macOS reports an unlimited hard limit, but rejects values above an internal maximum.
void raise_descriptor_limit() {
  rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  while (limit.rlim_cur > before && setrlimit(RLIMIT_NOFILE, &limit) != 0)
    limit.rlim_cur = std::min<rlim_t>(limit.rlim_cur / 2, 1 << 20);
}

void ignore_broken_pipes() { signal(SIGPIPE, SIG_IGN); }

// By default glibc keeps up to 64 MB at the end of each thread's heap, which malloc_trim() does not return.
// With only 1 MB, consuming messages of 1 MB took three times the CPU time.
[[maybe_unused]] constexpr size_t kMostKept = size_t{4} << 20;

void tune_allocator([[maybe_unused]] uint64_t memory_limit) {
#ifdef __GLIBC__
  const auto kept = static_cast<int>(sizes::kFreeHeap.within(memory_limit, kMostKept));
  mallopt(M_TRIM_THRESHOLD, kept);
  // The buffers of a client that is closed for the limit have to leave the process at once.
  mallopt(M_MMAP_THRESHOLD, memory_limit == 0 ? kept : kept / 4);
#endif
#ifdef PR_SET_THP_DISABLE
  // With transparent huge pages, each heap and stack would take 2 MB at once.
  constexpr uint64_t kRoomForHugePages = 1 << 30;
  if (memory_limit != 0 && memory_limit < kRoomForHugePages) prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
#endif
}

// glibc shrinks such a heap only in free(), once more than kMostKept bytes at its end are free. The blocks stay untouched.
void shrink_heap_of_thread() {
#ifdef __GLIBC__
  void* volatile first = std::malloc(kMostKept / 4 * 3);
  void* volatile second = std::malloc(kMostKept / 4 * 3);
  std::free(first);
  std::free(second);
#endif
}

void return_free_memory() {
#ifdef __GLIBC__
  malloc_trim(0);
#endif
}

int64_t anonymous_bytes() {
  // Pages: all, the resident ones, and those of them that belong to files or shared memory.
  const auto counts = net::read_file("/proc/self/statm", 160);
  if (!counts.ok()) return 0;
  char* rest = nullptr;
  (void)std::strtoll(counts.value().c_str(), &rest, 10);
  const int64_t resident = std::strtoll(rest, &rest, 10);
  return (resident - std::strtoll(rest, nullptr, 10)) * sysconf(_SC_PAGESIZE);
}

}  // namespace pipit
