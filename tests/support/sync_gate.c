/* Preloaded into a server, this library delays, counts, holds or fails each fsync and fdatasync.
   tests/support/slow_disk.py controls it through the file $SYNC_GATE, which contains a `struct
   gate`. While a test locks that file, the fsyncs of regular files wait. So the test knows, without
   measuring time, that nothing has been synced yet. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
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

static int pass(int descriptor, const char* name) {
  int (*sync)(int);
  struct stat status;
  *(void**)&sync = dlsym(RTLD_NEXT, name);
  const int delay_ms = gate->delay_ms;
  struct timespec delay = {delay_ms / 1000, delay_ms % 1000 * 1000000L};
  while (delay_ms && nanosleep(&delay, &delay) && errno == EINTR) {
  }
  const int is_file = !fstat(descriptor, &status) && S_ISREG(status.st_mode);
  const int lock = is_file ? open(gate_path, O_RDONLY | O_CLOEXEC) : -1;
  if (lock >= 0 && flock(lock, LOCK_SH | LOCK_NB)) {
    ++gate->held;
    while (flock(lock, LOCK_SH) && errno == EINTR) {
    }
  }
  const int fails = is_file && gate->fails;
  const int result = fails ? -1 : sync(descriptor);
  const int error = fails ? EIO : errno;
  ++gate->completed;
  if (lock >= 0) close(lock);
  errno = error;
  return result;
}

int fdatasync(int descriptor) { return pass(descriptor, "fdatasync"); }
int fsync(int descriptor) { return pass(descriptor, "fsync"); }
