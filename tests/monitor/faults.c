/* Preloaded into a server, this makes it hang or crash. A call hangs while a file of its name exists in the
   working directory. A reactor hangs or crashes when it reads a publish to one of the subjects below. */
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void wait_for_removal(const char* file) {
  while (access(file, F_OK) == 0) {
    mkdir("hangs", 0700); /* tells the test */
    usleep(50000);
  }
}

static int recurse(int depth) { return depth < 0 ? 0 : recurse(depth + 1) + 1; }

int fdatasync(int descriptor) {
  wait_for_removal("fsync");
  return (int)syscall(SYS_fdatasync, descriptor);
}

ssize_t pwrite64(int descriptor, const void* bytes, size_t size, off_t offset) {
  char thread[16];
  prctl(PR_GET_NAME, thread);
  if (strcmp(thread, "reactor-0") == 0) wait_for_removal("write");
  return syscall(SYS_pwrite64, descriptor, bytes, size, offset);
}

static int begins_with(const void* bytes, ssize_t size, const char* text) {
  return size >= (ssize_t)strlen(text) && memcmp(bytes, text, strlen(text)) == 0;
}

ssize_t recv(int descriptor, void* room, size_t size, int flags) {
  const ssize_t result = syscall(SYS_recvfrom, descriptor, room, size, flags, NULL, NULL);
  if (begins_with(room, result, "PUB hang ")) wait_for_removal("reactor");
  if (begins_with(room, result, "PUB abort ")) abort();
  if (begins_with(room, result, "PUB overflow ")) return recurse(0);
  return result;
}
