// OpenWrites: lets a task wait for the writes that are in progress, without waiting for later ones. Any thread.
#pragma once
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

namespace pipit::mqtt {

class OpenWrites {
 public:
  // Call it before the write. Returns the number for end().
  uint64_t begin() {
    const std::lock_guard lock(mutex_);
    open_.insert(open_.end(), ++last_);
    return last_;
  }
  void end(uint64_t number) {
    std::vector<std::function<void()>> due;
    {
      const std::lock_guard lock(mutex_);
      open_.erase(number);
      const uint64_t oldest = open_.empty() ? UINT64_MAX : *open_.begin();
      for (; !waiting_.empty() && waiting_.front().first < oldest; waiting_.pop_front())
        due.push_back(std::move(waiting_.front().second));
    }
    for (const std::function<void()>& then : due) then();
  }
  void end_all() {
    std::unique_lock lock(mutex_);
    open_.clear();
    lock.unlock();
    end(0);
  }
  // Arranges for end() to call `then` once all currently open writes have ended. If none is open,
  // returns false and never calls `then`.
  bool wait(std::function<void()> then) {
    const std::lock_guard lock(mutex_);
    if (!open_.empty()) waiting_.emplace_back(last_, std::move(then));
    return !open_.empty();
  }

 private:
  std::mutex mutex_;
  uint64_t last_ = 0;
  std::set<uint64_t> open_;
  // Each task waits for all writes up to its number.
  std::deque<std::pair<uint64_t, std::function<void()>>> waiting_;
};

}  // namespace pipit::mqtt
