/* disk_journal: preloaded into a server, notes each call that changes or syncs the folder $DISK_STORE in the file
   "disk.journal" (disk_journal.h). Syncs are only noted, because the simulated disk decides what survives. Each call holds
   a lock on the file "disk.plan", whose bytes are the struct below. So whoever holds that lock and kills the server leaves a
   journal that matches the files. All paths are relative to the working directory. */
#define _GNU_SOURCE
#undef _FILE_OFFSET_BITS /* it would give several functions below one name */
#include "tests/sim/disk_journal.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

struct plan {
  int64_t calls_left; /* the disk stops in front of the last of them; 0: never */
  int64_t linger_us;  /* for so long the server goes on after that, as beside a slow disk */
};

#define REAL(type, name, ...) \
  type (*real)(__VA_ARGS__);  \
  *(void**)&real = dlsym(RTLD_NEXT, name)

enum { kMostFiles = 1 << 16 };
static atomic_bool is_in_store[kMostFiles];

static int is_file(int descriptor) {
  return descriptor >= 0 && descriptor < kMostFiles && is_in_store[descriptor];
}

static int is_store(int directory) {
  struct stat this, store;
  const char* path = getenv("DISK_STORE");
  return path && !fstat(directory, &this) && !stat(path, &store) && this.st_dev == store.st_dev &&
         this.st_ino == store.st_ino;
}

/* Returns the lock, for end(). */
static int begin(int counts) {
  struct plan plan;
  const int lock = open("disk.plan", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  while (flock(lock, LOCK_EX))
    if (errno != EINTR) abort();
  if (!counts || pread(lock, &plan, sizeof plan, 0) != sizeof plan || !plan.calls_left) return lock;
  --plan.calls_left;
  if (pwrite(lock, &plan, sizeof plan, 0) != sizeof plan) abort();
  if (!plan.calls_left) {
    usleep((useconds_t)plan.linger_us);
    raise(SIGKILL);
  }
  return lock;
}

/* `is_done`: the call has succeeded. Keeps errno. */
static void end(int lock, int is_done, struct DiskRecord record, const void* bytes) {
  const int fault = errno;
  if (is_done) {
    const struct iovec parts[] = {{&record, sizeof record}, {(void*)bytes, record.size}};
    const int journal = open("disk.journal", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (writev(journal, parts, 2) != (ssize_t)(sizeof record + record.size)) abort();
    close(journal);
  }
  close(lock);
  errno = fault;
}

static mode_t mode_of(int flags, va_list more) {
  return (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(more, mode_t) : 0;
}

int openat64(int directory, const char* name, int flags, ...) {
  REAL(int, "openat64", int, const char*, int, ...);
  va_list more;
  va_start(more, flags);
  const mode_t mode = mode_of(flags, more);
  va_end(more);
  /* These empty files survive each cut. With its stamp, an outbox trusts the bound that survives. */
  const int is_kept = !strcmp(name, "lock") || !strcmp(name, "outbox-stamp");
  if ((flags & O_DIRECTORY) || is_kept || !is_store(directory))
    return real(directory, name, flags, mode);
  const int creates = (flags & O_CREAT) != 0, lock = begin(creates);
  const int file = real(directory, name, flags, mode);
  if (file >= kMostFiles) abort();
  if (file >= 0) is_in_store[file] = 1;
  end(lock, file >= 0, (struct DiskRecord){kDiskOpen, file, creates, strlen(name)}, name);
  return file;
}

/* After a power cut the machine has another id, by which the store knows that it cannot trust what it has not synced. */
int open64(const char* path, int flags, ...) {
  REAL(int, "open64", const char*, int, ...);
  va_list more;
  va_start(more, flags);
  const mode_t mode = mode_of(flags, more);
  va_end(more);
  if (!strcmp(path, "/proc/sys/kernel/random/boot_id") && !access("disk.boot", F_OK))
    path = "disk.boot";
  return real(path, flags, mode);
}

int close(int descriptor) {
  REAL(int, "close", int);
  if (is_file(descriptor)) is_in_store[descriptor] = 0;
  return real(descriptor);
}

ssize_t pwrite64(int file, const void* bytes, size_t size, off64_t offset) {
  REAL(ssize_t, "pwrite64", int, const void*, size_t, off64_t);
  if (!is_file(file)) return real(file, bytes, size, offset);
  const int lock = begin(1);
  const ssize_t written = real(file, bytes, size, offset);
  end(lock, written > 0, (struct DiskRecord){kDiskWrite, file, offset, written}, bytes);
  return written;
}

int posix_fallocate64(int file, off64_t from, off64_t size) {
  REAL(int, "posix_fallocate64", int, off64_t, off64_t);
  if (!is_file(file)) return real(file, from, size);
  const int lock = begin(1), fault = real(file, from, size);
  end(lock, !fault, (struct DiskRecord){kDiskAllocate, file, from + size, 0}, "");
  return fault;
}

int ftruncate64(int file, off64_t size) {
  REAL(int, "ftruncate64", int, off64_t);
  if (!is_file(file)) return real(file, size);
  const int lock = begin(1), result = real(file, size);
  end(lock, !result, (struct DiskRecord){kDiskTruncate, file, size, 0}, "");
  return result;
}

int fdatasync(int file) {
  REAL(int, "fdatasync", int);
  if (!is_file(file)) return real(file);
  end(begin(1), 1, (struct DiskRecord){kDiskSync, file, 0, 0}, "");
  return 0;
}

int fsync(int directory) {
  REAL(int, "fsync", int);
  if (!is_store(directory)) return real(directory);
  end(begin(1), 1, (struct DiskRecord){kDiskSyncNames, 0, 0, 0}, "");
  return 0;
}

int renameat(int directory, const char* from, int to_directory, const char* to) {
  REAL(int, "renameat", int, const char*, int, const char*);
  char names[512];
  if (!is_store(directory)) return real(directory, from, to_directory, to);
  snprintf(names, sizeof names, "%s%s", from, to);
  const int lock = begin(1), result = real(directory, from, to_directory, to);
  end(lock, !result, (struct DiskRecord){kDiskRename, 0, strlen(from), strlen(names)}, names);
  return result;
}

int unlinkat(int directory, const char* name, int flags) {
  REAL(int, "unlinkat", int, const char*, int);
  if (!is_store(directory) || !strcmp(name, "outbox-stamp")) return real(directory, name, flags);
  const int lock = begin(1), result = real(directory, name, flags);
  end(lock, !result, (struct DiskRecord){kDiskRemove, 0, 0, strlen(name)}, name);
  return result;
}

/* The store sizes its files by the free space, which is $DISK_FREE bytes. */
int fstatvfs64(int directory, struct statvfs64* space) {
  REAL(int, "fstatvfs64", int, struct statvfs64*);
  const char* bytes = getenv("DISK_FREE");
  const int result = real(directory, space);
  if (!result && bytes && is_store(directory))
    space->f_bavail = space->f_bfree = strtoull(bytes, NULL, 10) / space->f_frsize;
  return result;
}
