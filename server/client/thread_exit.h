// Handles a thread that calls pthread_exit() inside a callback. Python before 3.14 does so when its interpreter shuts down.
// glibc then unwinds the stack, which aborts the process at the first noexcept function or destructor.
#pragma once
#include <exception>

namespace pipit {

// Blocks this thread until the process ends.
[[noreturn]] void park_thread();

// Calls `function(context)`, and parks the thread if it exits there. For callers that cannot be unwound.
void call_or_park(void (*function)(void*), void* context);

// Runs `call`. If the thread exits inside it, runs `on_exit` before the unwinding continues. A C++ exception terminates the
// process. Use it only in files that are compiled with exceptions.
template <class Call, class OnExit>
void on_thread_exit(const Call& call, OnExit on_exit) {
  struct Guard {
    OnExit* armed;
    ~Guard() {
      if (armed == nullptr) return;
      if (std::uncaught_exceptions() > 0) std::terminate();
      (*armed)();
    }
  } guard{&on_exit};
  call();
  guard.armed = nullptr;
}

}  // namespace pipit
