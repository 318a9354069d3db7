/* A library for LD_PRELOAD that reports how many bytes the process has allocated with glibc's
   malloc. $HEAP_PROBE is the descriptor of a socket. Each request is a size_t: the number of bytes
   to leak first, with which a test checks that it notices leaks. Each reply is also a size_t.

   It counts each call, because mallinfo2() includes the freed blocks in the threads' caches. */
#include <errno.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

void* __libc_malloc(size_t size);
void* __libc_calloc(size_t count, size_t size);
void* __libc_realloc(void* block, size_t size);
void* __libc_memalign(size_t alignment, size_t size);
void __libc_free(void* block);

static _Atomic size_t allocated_bytes;

static void* counted(void* block) {
  allocated_bytes += malloc_usable_size(block);
  return block;
}

void* malloc(size_t size) { return counted(__libc_malloc(size)); }
void* calloc(size_t count, size_t size) { return counted(__libc_calloc(count, size)); }
void* memalign(size_t alignment, size_t size) { return counted(__libc_memalign(alignment, size)); }
void* aligned_alloc(size_t alignment, size_t size) { return memalign(alignment, size); }

int posix_memalign(void** block, size_t alignment, size_t size) {
  *block = memalign(alignment, size);
  return *block ? 0 : errno;
}

void* realloc(void* block, size_t size) {
  const size_t old_size = malloc_usable_size(block);
  void* const resized = counted(__libc_realloc(block, size));
  if (resized || size == 0) allocated_bytes -= old_size;
  return resized;
}

void free(void* block) {
  allocated_bytes -= malloc_usable_size(block);
  __libc_free(block);
}

/* The blocks are small, so that all their pages become resident. */
static void leak(size_t bytes) {
  enum { kBlockBytes = 256 };
  for (size_t leaked = 0; leaked < bytes; leaked += kBlockBytes) {
    volatile char* const block = malloc(kBlockBytes);
    if (block) *block = 1;
  }
}

static void* serve(void* descriptor_text) {
  const int descriptor = atoi(descriptor_text);
  size_t bytes;
  while (read(descriptor, &bytes, sizeof bytes) == sizeof bytes) {
    leak(bytes);
    bytes = allocated_bytes;
    if (write(descriptor, &bytes, sizeof bytes) != sizeof bytes) break;
  }
  return NULL;
}

/* The thread blocks all signals, because they are meant for the server. */
__attribute__((constructor)) static void start_probe(void) {
  char* const descriptor_text = getenv("HEAP_PROBE");
  sigset_t all, previous;
  pthread_t thread;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &previous);
  if (!descriptor_text || pthread_create(&thread, NULL, serve, descriptor_text)) abort();
  pthread_sigmask(SIG_SETMASK, &previous, NULL);
}
