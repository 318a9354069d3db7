/* late_locks: preloaded into a server. Now and then it pauses a thread before it locks a mutex, as
   a busy kernel may. Other threads then see what it did just before, without what follows. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <stdint.h>
#include <unistd.h>

enum {
  kLocksPerPause = 64, /* on average */
  kPauseUs = 2000,     /* longer than a commit on a fast disk */
};

int pthread_mutex_lock(pthread_mutex_t* mutex) {
  static _Thread_local int (*real)(pthread_mutex_t*);
  static _Thread_local uint64_t random_state;
  if (real == NULL) {
    *(void**)&real = dlsym(RTLD_NEXT, "pthread_mutex_lock");
    random_state = (uint64_t)gettid();
  }
  random_state = random_state * 6364136223846793005U + 1442695040888963407U;
  if ((random_state >> 33U) % kLocksPerPause == 0) usleep(kPauseUs);
  return real(mutex);
}
