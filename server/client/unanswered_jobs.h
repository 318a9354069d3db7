// UnansweredJobs: the jobs that the workers of one client have taken, and that the program has not ended by ack(), nak(), term()
// or give_back(). Only these are reported in progress, because such a report would replace the delay of a nak().
//
// A job is known by its reply subject. Any thread.
#pragma once
#include <atomic>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

namespace pipit {

class UnansweredJobs {
 public:
  void add(std::string_view reply) {
    const std::scoped_lock lock(mutex_);
    replies_.emplace(reply);
    has_any_.store(true, std::memory_order_relaxed);
  }
  // Call this before publishing the acknowledgement. Returns false if `reply` is not an unanswered
  // job.
  bool remove(std::string_view reply) {
    if (!has_any_.load(std::memory_order_relaxed)) return false;
    const std::scoped_lock lock(mutex_);
    const auto found = replies_.find(reply);
    if (found == replies_.end()) return false;
    replies_.erase(found);
    has_any_.store(!replies_.empty(), std::memory_order_relaxed);
    return true;
  }
  // Calls `queue` if the job is unanswered. A lock is held meanwhile, so what it queues precedes the answer.
  template <class Queue>
  void if_unanswered(std::string_view reply, const Queue& queue) {
    const std::scoped_lock lock(mutex_);
    if (replies_.contains(reply)) queue();
  }

 private:
  std::atomic<bool> has_any_{false};  // lets other acknowledgements skip the lock
  std::mutex mutex_;
  std::set<std::string, std::less<>> replies_;
};

}  // namespace pipit
