/* read_only: preloaded into a server, makes the store's disk read-only while the file $READ_ONLY exists. As after a
   fault of the disk, files that are open already cannot be written either. */
#define _GNU_SOURCE
#undef _FILE_OFFSET_BITS /* it would give several functions below one name */
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

static int refuses(void) {
  const char* flag = getenv("READ_ONLY");
  if (!flag || access(flag, F_OK) != 0) return 0;
  errno = EROFS;
  return 1;
}

#define OPEN_AT(name)                                            \
  int name(int folder, const char* path, int flags, ...) {       \
    int (*real)(int, const char*, int, ...);                     \
    *(void**)&real = dlsym(RTLD_NEXT, #name);                    \
    va_list more;                                                \
    va_start(more, flags);                                       \
    const int mode = flags & O_CREAT ? va_arg(more, int) : 0;    \
    va_end(more);                                                \
    if ((flags & O_ACCMODE) != O_RDONLY && refuses()) return -1; \
    return real(folder, path, flags, mode);                      \
  }
OPEN_AT(openat)
OPEN_AT(openat64)

#define CHANGE(result, name, parameters, arguments) \
  result name parameters {                          \
    result(*real) parameters;                       \
    *(void**)&real = dlsym(RTLD_NEXT, #name);       \
    return refuses() ? -1 : real arguments;         \
  }
CHANGE(ssize_t, pwrite, (int file, const void* from, size_t size, off_t at), (file, from, size, at))
CHANGE(ssize_t, pwrite64, (int file, const void* from, size_t size, off64_t at),
       (file, from, size, at))
CHANGE(int, unlinkat, (int folder, const char* path, int flags), (folder, path, flags))
CHANGE(int, renameat, (int from, const char* old, int to, const char* path), (from, old, to, path))
