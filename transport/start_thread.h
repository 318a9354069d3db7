// start_thread(): starts a thread, or returns an error, which the caller has to handle. A ThreadAlarm logs each failure.
#pragma once
#include <functional>
#include <string>
#include <thread>

#include "pipit/result.h"

namespace pipit::net {

// The signal mask of a new thread, which the processes that it starts inherit.
enum class Signals : bool { blocked, of_caller };

// `name` is a static string, as for name_thread(). Errc::io: the system has no more threads for this process.
Result<std::thread> start_thread(const char* name, std::function<void()> body,
                                 Signals signals = Signals::blocked);

// [any thread] While it exists, `tell` is called with a log line for each failure of start_thread(), on the thread of the
// caller, which may hold locks.
class ThreadAlarm {
 public:
  using Tell = std::function<void(const std::string& line)>;
  explicit ThreadAlarm(Tell tell);
  ~ThreadAlarm();
  ThreadAlarm(const ThreadAlarm&) = delete;

 private:
  friend Result<std::thread> start_thread(const char* name, std::function<void()> body,
                                          Signals signals);
  const Tell tell_;
};

}  // namespace pipit::net
