/* failing_reads: preloaded into a server, a disk whose cache is cold and whose reads fail. While the file $FAILING_READS exists,
   no read is answered from memory, and reads of segments and indexes answer EIO. If that file has a text, only those fail
   whose bytes would contain it, as on a disk with a bad block. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_of_store(int descriptor) {
  char link[64], name[4096];
  (void)snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
  const ssize_t size = readlink(link, name, sizeof name);
  return size > 4 &&
         (memcmp(name + size - 4, ".seg", 4) == 0 || memcmp(name + size - 4, ".idx", 4) == 0);
}

ssize_t pread64(int descriptor, void* into, size_t size, off64_t offset) {
  ssize_t (*real)(int, void*, size_t, off64_t);
  *(void**)&real = dlsym(RTLD_NEXT, "pread64");
  const ssize_t count = real(descriptor, into, size, offset);
  const char* const path = getenv("FAILING_READS");
  const int flag =
      count > 0 && path && is_of_store(descriptor) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  if (flag < 0) return count;
  char text[64];
  const ssize_t length = read(flag, text, sizeof text);
  close(flag);
  if (length > 0 && !memmem(into, (size_t)count, text, (size_t)length)) return count;
  errno = EIO;
  return -1;
}

/* The store calls preadv2 in this way, always with RWF_NOWAIT. */
long syscall(long number, ...) {
  long (*real)(long, ...);
  long each[6];
  va_list arguments;
  va_start(arguments, number);
  for (int i = 0; i < 6; ++i) each[i] = va_arg(arguments, long);
  va_end(arguments);
  const char* const path = number == SYS_preadv2 ? getenv("FAILING_READS") : NULL;
  if (path && access(path, F_OK) == 0) {
    errno = EAGAIN;
    return -1;
  }
  *(void**)&real = dlsym(RTLD_NEXT, "syscall");
  return real(number, each[0], each[1], each[2], each[3], each[4], each[5]);
}
