/* Preloaded into a server, this library delays, counts, holds or fails each fsync and fdatasync.
   tests/support/slow_disk.py controls it through the file $SYNC_GATE, which contains a `struct
   gate`. While a test locks that file, the fsyncs of regular files wait. So the test knows, without
   measuring time, that nothing has been synced yet. The library can also fail writes, and pause
   threads at random. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

struct gate {
  _Atomic int delay_ms;
  _Atomic int fails;
  _Atomic int completed; /* calls that have returned */
  _Atomic int held;      /* calls that have found the file locked */
  _Atomic int writes_fail;
  _Atomic int spared_percent; /* of the calls that `fails` or `writes_fail` would fail */
  _Atomic int longest_pause_ms;
};

static struct gate* gate;
static const char* gate_path;

__attribute__((constructor)) static void map_gate(void) {
  gate_path = getenv("SYNC_GATE");
  const int file = gate_path ? open(gate_path, O_RDWR | O_CLOEXEC) : -1;
  gate = mmap(NULL, sizeof *gate, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (gate == MAP_FAILED) abort();
  close(file);
}

/* Takes no lock, so that it hides no data race from ThreadSanitizer. */
static int random_below(int limit) {
  static _Thread_local unsigned state;
  if (!state) state = (unsigned)gettid();
  return rand_r(&state) % limit;
}

static void sleep_for(int milliseconds) {
  struct timespec delay = {milliseconds / 1000, milliseconds % 1000 * 1000000L};
  while (milliseconds && nanosleep(&delay, &delay) && errno == EINTR) {
  }
}

static void pause_sometimes(void) {
  enum { kCallsPerPause = 20 };
  const int longest_ms = gate->longest_pause_ms;
  if (longest_ms && !random_below(kCallsPerPause)) sleep_for(1 + random_below(longest_ms));
}

static int is_spared(void) { return random_below(100) < gate->spared_percent; }

static int pass(int descriptor, const char* name) {
  int (*sync)(int);
  struct stat status;
  *(void**)&sync = dlsym(RTLD_NEXT, name);
  sleep_for(gate->delay_ms);
  pause_sometimes();
  const int is_file = !fstat(descriptor, &status) && S_ISREG(status.st_mode);
  const int lock = is_file ? open(gate_path, O_RDONLY | O_CLOEXEC) : -1;
  if (lock >= 0 && flock(lock, LOCK_SH | LOCK_NB)) {
    ++gate->held;
    while (flock(lock, LOCK_SH) && errno == EINTR) {
    }
  }
  const int fails = is_file && gate->fails && !is_spared();
  const int result = fails ? -1 : sync(descriptor);
  const int error = fails ? EIO : errno;
  ++gate->completed;
  if (lock >= 0) close(lock);
  errno = error;
  return result;
}

int fdatasync(int descriptor) { return pass(descriptor, "fdatasync"); }
int fsync(int descriptor) { return pass(descriptor, "fsync"); }

ssize_t pwrite64(int descriptor, const void* bytes, size_t size, off64_t offset) {
  static _Thread_local ssize_t (*real)(int, const void*, size_t, off64_t);
  if (!real) *(void**)&real = dlsym(RTLD_NEXT, "pwrite64");
  pause_sometimes();
  if (!gate->writes_fail || is_spared()) return real(descriptor, bytes, size, offset);
  errno = ENOSPC;
  return -1;
}

/* Depending on its version, libuv starts each turn of a reactor with one of these two calls. */
int epoll_pwait(int poller, struct epoll_event* events, int capacity, int timeout_ms,
                const sigset_t* signals) {
  static _Thread_local int (*real)(int, struct epoll_event*, int, int, const sigset_t*);
  if (!real) *(void**)&real = dlsym(RTLD_NEXT, "epoll_pwait");
  pause_sometimes();
  return real(poller, events, capacity, timeout_ms, signals);
}

int epoll_wait(int poller, struct epoll_event* events, int capacity, int timeout_ms) {
  static _Thread_local int (*real)(int, struct epoll_event*, int, int);
  if (!real) *(void**)&real = dlsym(RTLD_NEXT, "epoll_wait");
  pause_sometimes();
  return real(poller, events, capacity, timeout_ms);
}
