// WorkerPool: runs tasks that take too long for an event loop on threads of its own.
//
// Tasks begin in the order in which they are due, and with one thread they run one after the other. A thread is started when
// a task is posted and no thread is free for it. The queue has no limit: the caller bounds it. The pool holds no lock while
// it runs or destroys a task, so a task may post others.
#pragma once
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace pipit::net {

class WorkerPool {
 public:
  using Clock = std::chrono::steady_clock;
  using Task = std::function<void()>;
  // For pools that may occupy all CPUs, and must not delay the event loops.
  static constexpr int kBelowEventLoops = 5;

  // `niceness`: the nice value of the threads; 0 leaves it as it is.
  explicit WorkerPool(size_t max_threads = 1, int niceness = 0)
      : max_threads_(max_threads), niceness_(niceness) {}
  ~WorkerPool() { stop(); }
  WorkerPool(const WorkerPool&) = delete;

  // [any thread] If the pool has no thread and cannot start one, the task waits until a later call can.
  void post(Task task) { post_at(Clock::time_point::min(), std::move(task)); }
  // [any thread] Like post(), but the task does not begin before `due`.
  void post_at(Clock::time_point due, Task task);
  // [any thread] Like post(), but if the pool has no thread and cannot start one, it drops the task and returns false.
  [[nodiscard]] bool try_post(Task task);
  // [any thread outside the pool] Waits for the running tasks, and drops the waiting ones. Tasks that are posted later are
  // dropped without an error. Further calls return at once.
  void stop();

 private:
  void start_thread_if_needed();
  void run();

  const size_t max_threads_;
  const int niceness_;
  std::mutex mutex_;  // protects the members below
  std::condition_variable changed_;
  std::multimap<Clock::time_point, Task> tasks_;  // by the time at which they are due
  std::vector<std::thread> threads_;
  size_t busy_ = 0;  // threads that run a task
  bool stopping_ = false;
};

}  // namespace pipit::net
