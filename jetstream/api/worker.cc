#include "jetstream/api/worker.h"

#include <utility>

#include "jetstream/config/memory_sizes.h"
#include "pipit/result.h"

namespace pipit::js {

Worker::Worker(size_t limit, std::function<void(const ApiRequest&)> execute,
               const MemoryUse* memory)
    : limit_(limit), memory_(memory), execute_(std::move(execute)) {}

void Worker::start(WorkerPool& pool) {
  job_.begin(pool);
  {
    const std::lock_guard lock(mutex_);
    started_ = true;
    if (queue_.empty() && tasks_.empty()) return;
  }
  job_.wake();
}

size_t Worker::push(ApiRequest request) {
  {
    const std::lock_guard lock(mutex_);
    if (stop_) return 0;
    if (queue_.size() >= limit_ ||
        (memory_ != nullptr && queued_bytes_ > room_in_transit(*memory_))) {
      const size_t dropped = queue_.size() + 1;
      queue_.clear();
      queued_bytes_ = 0;
      return dropped;
    }
    queued_bytes_ += request.body.size();
    queue_.push_back(std::move(request));
  }
  job_.wake();
  return 0;
}

void Worker::push(std::function<void()> task) {
  {
    const std::lock_guard lock(mutex_);
    if (stop_) return;
    tasks_.push_back(std::move(task));
  }
  job_.wake();
}

bool Worker::claim() {
  const std::lock_guard lock(mutex_);
  if (!started_ || stop_ || !is_idle()) return false;
  claimed_ = true;
  return true;
}

void Worker::release(std::optional<ApiRequest> undone) {
  {
    const std::lock_guard lock(mutex_);
    PIPIT_ASSERT(claimed_);
    claimed_ = false;
    if (undone && !stop_) {
      queued_bytes_ += undone->body.size();
      queue_.push_front(std::move(*undone));
    }
    if (!is_due()) return idle_.notify_all();
  }
  job_.wake();
}

WorkerPool::Next Worker::step() {
  std::unique_lock lock(mutex_);
  if (is_due()) run_one(lock);
  return is_due() ? WorkerPool::Next::at_once : WorkerPool::Next::when_woken;
}

void Worker::run_one(std::unique_lock<std::mutex>& lock) {
  PIPIT_ASSERT(!tasks_.empty() || !queue_.empty());
  ++executing_;
  if (!tasks_.empty()) {
    const std::function<void()> task = std::move(tasks_.front());
    tasks_.pop_front();
    lock.unlock();
    task();
  } else {
    const ApiRequest request = std::move(queue_.front());
    queue_.pop_front();
    queued_bytes_ -= request.body.size();
    lock.unlock();
    execute_(request);
  }
  lock.lock();
  if (--executing_ == 0) idle_.notify_all();
}

void Worker::finish() {
  std::unique_lock lock(mutex_);
  idle_.wait(lock, [this] { return stop_ || !started_ || is_idle(); });
}

void Worker::let_others() {
  constexpr int kLevelsMost = 8;  // of requests that take long, one within another
  if (level_ == kLevelsMost) return;
  ++level_;
  {
    std::unique_lock lock(mutex_);
    while (is_due()) run_one(lock);
  }
  --level_;
}

void Worker::begin_stop() {
  const std::lock_guard lock(mutex_);
  stop_ = true;
  queue_.clear();
  tasks_.clear();
  idle_.notify_all();
}

void Worker::stop() {
  begin_stop();
  job_.end();
}

}  // namespace pipit::js
