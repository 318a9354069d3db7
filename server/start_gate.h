// StartGate: keeps clients and links waiting at startup until the stored MQTT sessions are loaded,
// because those sessions must not miss their first messages. Thread-safe.
#pragma once
#include <cstddef>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

namespace pipit {

class StartGate {
 public:
  // [before the reactors run] The gate stays closed until each expect() has a matching finish().
  void expect() { ++expected_; }
  void finish() {
    std::unique_lock lock(mutex_);
    if (expected_ == 0 || --expected_ > 0) return;
    lock.unlock();
    open();
  }
  // Opens the gate and runs the waiting tasks, even if calls of finish() are outstanding.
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
  std::mutex mutex_;  // guards the members below
  size_t expected_ = 0;
  std::vector<std::function<void()>> waiting_;
};

}  // namespace pipit
