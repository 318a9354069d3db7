// PriorityScope marks the requests, timers and subscriptions that this thread starts as priority work.
//
// Priority work runs no callback of the program, so it may overtake queued callbacks: the steps of a blocking call, filling a
// synchronous subscription, taking the jobs of a worker, and the first flush of a drain. The home runs each step in such a
// scope, so that the next step inherits the mark. A step that does call the program has to clear the mark first.
#pragma once
#include <utility>

namespace pipit {

class PriorityScope {
 public:
  explicit PriorityScope(bool has_priority) : outer_(std::exchange(active_, has_priority)) {}
  ~PriorityScope() { active_ = outer_; }
  PriorityScope(const PriorityScope&) = delete;
  PriorityScope& operator=(const PriorityScope&) = delete;

  static bool is_active() { return active_; }

 private:
  static inline thread_local bool active_ = false;

  const bool outer_;
};

}  // namespace pipit
