#include "transport/worker_pool.h"

#include "transport/platform/thread.h"
#include "transport/start_thread.h"

namespace pipit::net {

void WorkerPool::post_at(Clock::time_point due, Task task) {
  const std::lock_guard lock(mutex_);
  if (stopping_) return;
  start_thread_if_needed();
  tasks_.emplace(due, std::move(task));
  changed_.notify_one();
}

bool WorkerPool::try_post(Task task) {
  std::unique_lock lock(mutex_);
  if (stopping_) return true;
  start_thread_if_needed();
  if (threads_.empty()) return false;
  tasks_.emplace(Clock::time_point::min(), std::move(task));
  lock.unlock();  // or a worker on the same core would wake up only to wait for the mutex
  changed_.notify_one();
  return true;
}

// Call this with the mutex locked, before a task is added.
void WorkerPool::start_thread_if_needed() {
  if (threads_.size() >= max_threads_ || threads_.size() > busy_ + tasks_.size()) return;
  if (auto thread = start_thread("pipit-worker", [this] { run(); }))
    threads_.push_back(std::move(thread).value());
}

void WorkerPool::stop() {
  decltype(tasks_) dropped;
  std::vector<std::thread> threads;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    dropped.swap(tasks_);
    threads.swap(threads_);
    changed_.notify_all();
  }
  for (std::thread& thread : threads) thread.join();
}

void WorkerPool::run() {
  if (niceness_ != 0) lower_thread_priority(niceness_);
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    if (tasks_.empty()) {
      changed_.wait(lock);
    } else if (const Clock::time_point due = tasks_.begin()->first; due > Clock::now()) {
      changed_.wait_until(lock, due);
    } else {
      auto next = tasks_.extract(tasks_.begin());
      // This may have been the only thread that waited for the time of the following task.
      if (!tasks_.empty()) changed_.notify_one();
      ++busy_;
      lock.unlock();
      next.mapped()();
      next = {};
      lock.lock();
      --busy_;
    }
  }
}

}  // namespace pipit::net
