// StartGate: keeps clients and links waiting while a starting server loads what has to see their first message, which are the
// stored MQTT sessions. Any thread.
#pragma once
#include <cstddef>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

namespace pipit {

class StartGate {
 public:
  // [before the reactors run] The gate stays closed until finish() was called as often as this.
  void expect() { ++expected_; }
  void finish() {
    std::unique_lock lock(mutex_);
    if (expected_ == 0 || --expected_ > 0) return;
    lock.unlock();
    open();
  }
  // Runs the tasks that wait, whatever is still expected.
  void open() {
    std::unique_lock lock(mutex_);
    expected_ = 0;
    const std::vector<std::function<void()>> tasks = std::exchange(waiting_, {});
    lock.unlock();
    for (const auto& task : tasks) task();
  }
  // Runs `task` at once if the gate is open, and else on the thread that opens it.
  template <class Task>
  void pass(Task task) {
    std::unique_lock lock(mutex_);
    if (expected_ > 0) return void(waiting_.emplace_back(std::move(task)));
    lock.unlock();
    task();
  }

 private:
  std::mutex mutex_;  // of what follows
  size_t expected_ = 0;
  std::vector<std::function<void()>> waiting_;
};

}  // namespace pipit
