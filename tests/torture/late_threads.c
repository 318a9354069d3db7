/* late_threads: preloaded into tests and servers by `./dev races`. It pauses a thread where a busy
   kernel would: when the thread wakes up, after it has woken another one, and while it syncs a
   file. Races then show far more often than on a busy machine.

   It does not pause nats-server or Chromium. To stall them too, set TMPDIR to a file system on a
   loop device, and freeze that now and then with fsfreeze. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum {
  /* Only some threads are late, but these nearly always: a race needs one late and one on time. */
  kLateThreadPercent = 50,
  kPausePercent = 80,
  kLongPausePercent = 4,
  kShortPauseUs = 20000, /* at most; some time slices */
  kLongPauseUs = 200000, /* at most; a virtual machine whose host is busy */
  /* A thread pauses for at most a third of its life, so that long loops still end in time. */
  kShareOfTime = 3,
};

static _Thread_local uint64_t random_state;
static _Thread_local int64_t credit_us = kLongPauseUs;
static _Thread_local int64_t credited_at_us;
static _Thread_local int is_late;
static int enabled;

/* Chromium runs at full speed: its races are not the project's. */
__attribute__((constructor)) static void enable(void) {
  enabled = strstr(program_invocation_short_name, "chrom") == NULL;
}

static int64_t random_below(int64_t limit) {
  random_state = random_state * 6364136223846793005U + 1442695040888963407U;
  return (int64_t)(random_state >> 33U) % limit;
}

/* Returns the length of the next pause in microseconds; mostly 0. */
static int64_t next_pause_us(void) {
  if (!enabled) return 0;
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  const int64_t now_us = now.tv_sec * 1000000 + now.tv_nsec / 1000;
  if (random_state == 0) {
    random_state = (uint64_t)now.tv_nsec + 1;
    is_late = random_below(100) < kLateThreadPercent;
  }
  if (!is_late) return 0;
  credit_us += (now_us - credited_at_us) / kShareOfTime;
  if (credit_us > kLongPauseUs) credit_us = kLongPauseUs;
  credited_at_us = now_us - (now_us - credited_at_us) % kShareOfTime;
  const int64_t percent = random_below(100);
  if (percent >= kPausePercent || credit_us <= 0) return 0;
  const int64_t pause_us = random_below(percent < kLongPausePercent ? kLongPauseUs : kShortPauseUs);
  credit_us -= pause_us;
  return pause_us;
}

static void pause_for(int64_t pause_us) {
  if (pause_us == 0) return;
  const int error = errno;
  usleep((useconds_t)pause_us);
  errno = error;
}

#define REAL(name)                             \
  static _Thread_local __typeof__(&name) real; \
  if (real == NULL) *(void**)&real = dlsym(RTLD_NEXT, #name)

/* The events are collected after the pause, so that they include those that came during it. */
int epoll_pwait(int epfd, struct epoll_event* events, int maxevents, int timeout,
                const sigset_t* ss) {
  REAL(epoll_pwait);
  const int64_t pause_us = ss == NULL ? next_pause_us() : 0;
  if (pause_us == 0) return real(epfd, events, maxevents, timeout, ss);
  struct pollfd ready = {epfd, POLLIN, 0};
  if (poll(&ready, 1, timeout) < 0) return -1;
  pause_for(pause_us);
  const int count = real(epfd, events, maxevents, 0, ss);
  return count == 0 && ready.revents != 0 ? real(epfd, events, maxevents, timeout, ss) : count;
}

int epoll_wait(int epfd, struct epoll_event* events, int maxevents, int timeout) {
  return epoll_pwait(epfd, events, maxevents, timeout, NULL);
}

int pthread_cond_wait(pthread_cond_t* cond, pthread_mutex_t* mutex) {
  REAL(pthread_cond_wait);
  const int result = real(cond, mutex);
  const int64_t pause_us = next_pause_us();
  if (pause_us == 0) return result;
  pthread_mutex_unlock(mutex);
  pause_for(pause_us);
  pthread_mutex_lock(mutex);
  return result;
}

#define PAUSE_AFTER(type, name, parameters, arguments) \
  type name parameters {                               \
    REAL(name);                                        \
    const type result = real arguments;                \
    pause_for(next_pause_us());                        \
    return result;                                     \
  }

PAUSE_AFTER(ssize_t, write, (int fd, const void* buf, size_t n), (fd, buf, n))
PAUSE_AFTER(ssize_t, writev, (int fd, const struct iovec* iovec, int count), (fd, iovec, count))
PAUSE_AFTER(ssize_t, send, (int fd, const void* buf, size_t n, int flags), (fd, buf, n, flags))
PAUSE_AFTER(ssize_t, sendmsg, (int fd, const struct msghdr* message, int flags),
            (fd, message, flags))
PAUSE_AFTER(int, fsync, (int fd), (fd))
PAUSE_AFTER(int, fdatasync, (int fildes), (fildes))
