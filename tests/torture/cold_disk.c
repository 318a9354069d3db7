/* cold_disk: preloaded into a server, plays the kernel's page cache. Once the file $COLD_DISK exists, no page of any file is
   in memory until a read has waited for it. A read that must not wait fails for such a page. Each read that waits adds a
   line to that file: "reactor" if its thread runs an event loop, else "worker". */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { kPage = 4096, kPagesOfFile = 1 << 14, kFiles = 251 };
/* Pages that share a slot count as one, which can only hide a wait. */
static atomic_char is_cached[kFiles][kPagesOfFile];
static _Thread_local int is_reactor;

/* Whether a read has to wait. With `waits`, its pages are in memory afterwards. */
static int is_cold(int descriptor, size_t size, uint64_t offset, int waits) {
  const char* const path = getenv("COLD_DISK");
  struct stat file;
  int cold = 0;
  if (!path || access(path, F_OK) || fstat(descriptor, &file)) return 0;
  for (uint64_t page = offset / kPage; page * kPage < offset + size; ++page) {
    atomic_char* const slot = &is_cached[file.st_ino % kFiles][page % kPagesOfFile];
    if (!*slot) cold = 1;
    if (waits) *slot = 1;
  }
  if (cold && waits) {
    const char* const line = is_reactor ? "reactor\n" : "worker\n";
    const int log = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (log < 0 || write(log, line, strlen(line)) < 0) abort();
    close(log);
  }
  return cold;
}

static ssize_t read_file(int descriptor, void* into, size_t size, off64_t offset) {
  ssize_t (*real)(int, void*, size_t, off64_t);
  *(void**)&real = dlsym(RTLD_NEXT, "pread64");
  return real(descriptor, into, size, offset);
}

ssize_t pread64(int descriptor, void* into, size_t size, off64_t offset) {
  is_cold(descriptor, size, (uint64_t)offset, 1);
  return read_file(descriptor, into, size, offset);
}

/* The store calls preadv2 in this way, always with one buffer and RWF_NOWAIT. */
long syscall(long number, ...) {
  long (*real)(long, ...);
  long each[6];
  va_list arguments;
  va_start(arguments, number);
  for (int i = 0; i < 6; ++i) each[i] = va_arg(arguments, long);
  va_end(arguments);
  if (number == SYS_preadv2) {
    const struct iovec* into;
    memcpy((void*)&into, &each[1], sizeof each[1]);
    if (!is_cold((int)each[0], into->iov_len, (uint64_t)each[3], 0))
      return read_file((int)each[0], into->iov_base, into->iov_len, each[3]);
    errno = EAGAIN;
    return -1;
  }
  *(void**)&real = dlsym(RTLD_NEXT, "syscall");
  return real(number, each[0], each[1], each[2], each[3], each[4], each[5]);
}

int epoll_pwait(int poll, struct epoll_event* events, int most, int timeout, const sigset_t* mask) {
  int (*real)(int, struct epoll_event*, int, int, const sigset_t*);
  *(void**)&real = dlsym(RTLD_NEXT, "epoll_pwait");
  is_reactor = 1;
  return real(poll, events, most, timeout, mask);
}

int epoll_wait(int poll, struct epoll_event* events, int most, int timeout) {
  return epoll_pwait(poll, events, most, timeout, NULL);
}
