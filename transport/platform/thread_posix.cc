#include <pthread.h>
#include <signal.h>

#include <initializer_list>

#include "transport/platform/thread.h"

namespace pipit::net {

SignalsBlocked::SignalsBlocked() {
  static_assert(sizeof mask_before_ >= sizeof(sigset_t));
  sigset_t all;
  sigfillset(&all);
  for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS, SIGPROF})
    sigdelset(&all, own);
  pthread_sigmask(SIG_BLOCK, &all, reinterpret_cast<sigset_t*>(mask_before_));
}

SignalsBlocked::~SignalsBlocked() {
  pthread_sigmask(SIG_SETMASK, reinterpret_cast<sigset_t*>(mask_before_), nullptr);
}

void name_thread(const char* name) {
#ifdef __APPLE__
  pthread_setname_np(name);
#else
  pthread_setname_np(pthread_self(), name);
#endif
}

}  // namespace pipit::net
