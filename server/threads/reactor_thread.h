// ReactorThread: marks the thread that runs a reactor, of any server in the process. On such a thread a call
// of the program must not wait for another reactor, because two reactors could wait for each other.
//
// The marks are not thread-local, because exit() destroys thread-local variables before a global
// server.
#pragma once
#include <atomic>
#include <thread>
#include <utility>

#include "transport/platform/process.h"

namespace pipit {

class ReactorThread {
 public:
  // Exists while a reactor is working. An application thread that runs a reactor also does other
  // work in between.
  class Working {
   public:
    Working() { ++depth_; }
    ~Working() { --depth_; }
    Working(const Working&) = delete;

    static bool here() { return depth_ > 0; }

   private:
    static inline thread_local int depth_ = 0;
  };

  ReactorThread() = default;
  ~ReactorThread() { leave(); }
  ReactorThread(const ReactorThread&) = delete;

  // The calling thread runs the reactor from now on.
  void enter() {
    leave();
    const std::thread::id self = std::this_thread::get_id();
    for (mark_ = marks_.load(); mark_ != nullptr; mark_ = mark_->next)
      if (std::thread::id none; mark_->thread.compare_exchange_strong(none, self)) break;
    if (mark_ == nullptr) {
      mark_ = new Mark{self, marks_.load(), 0};
      while (!marks_.compare_exchange_weak(mark_->next, mark_)) continue;
    }
    mark_->pid = net::process_id();
  }
  // [any thread, one at a time] No thread runs the reactor any more.
  void leave() {
    if (mark_ != nullptr) std::exchange(mark_, nullptr)->thread = std::thread::id();
  }

  // Whether the calling thread runs a reactor.
  static bool here() {
    const std::thread::id self = std::this_thread::get_id();
    for (const Mark* each = marks_.load(); each != nullptr; each = each->next)
      if (each->thread.load() == self && each->pid.load() == net::process_id()) return true;
    return false;
  }

 private:
  // Marks are used again, and never freed. So the list needs no lock, which fork() could copy while it is held.
  struct Mark {
    std::atomic<std::thread::id> thread;
    Mark* next;
    std::atomic<int> pid;  // new threads of a child get the ids of its parent's threads
  };

  static inline std::atomic<Mark*> marks_{nullptr};
  Mark* mark_ = nullptr;
};

}  // namespace pipit
