#include "jetstream/store/start_thread.h"

#include <pthread.h>
#include <signal.h>

#include <string>
#include <system_error>
#include <utility>

namespace pipit::js::store {

Result<std::thread> start_thread(std::function<void()> body) {
  // The thread still receives its own faults and profiler signals.
  sigset_t blocked, before;
  sigfillset(&blocked);
  for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS, SIGPROF})
    sigdelset(&blocked, own);
  pthread_sigmask(SIG_BLOCK, &blocked, &before);
  Result<std::thread> started = [&]() -> Result<std::thread> {
    try {
      return std::thread(std::move(body));
    } catch (const std::system_error& error) {
      return Error{Errc::io, error.code().value(), "start_thread",
                   "cannot start a thread: " + error.code().message()};
    }
  }();
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return started;
}

void name_thread(const char* name) {
#ifdef __APPLE__
  pthread_setname_np(name);
#else
  pthread_setname_np(pthread_self(), name);
#endif
}

}  // namespace pipit::js::store
