#include "jetstream/api/worker.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "jetstream/config/memory_sizes.h"
#include "pipit/result.h"

namespace pipit::js {
namespace {

constexpr int kLevelsMost = 8;  // of requests that take long, one within another

// True if any token is the stream's name, or the response has figures of all streams.
bool request_concerns(std::string_view subject, std::string_view stream) {
  if (subject == "$JS.API.INFO" || subject == "$JS.API.STREAM.LIST") return true;
  for (size_t dot = 0; dot != subject.npos; subject.remove_prefix(dot + 1)) {
    dot = subject.find('.');
    if (subject.substr(0, dot) == stream) return true;
  }
  return false;
}

}  // namespace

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
    if (queue_.size() + parked_ >= limit_ ||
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

void Worker::resume() {
  {
    const std::lock_guard lock(mutex_);
    resumes_ = true;
  }
  job_.wake();
}

void Worker::set_parked(size_t count, bool is_full) {
  const std::lock_guard lock(mutex_);
  parked_ = count;
  is_full_ = is_full;
}

void Worker::run_parked(std::unique_lock<std::mutex>& lock) {
  if (!std::exchange(resumes_, false)) return;
  lock.unlock();
  resume_();
  lock.lock();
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
  PIPIT_ASSERT(is_due());
  ++executing_;
  run_parked(lock);
  if (!tasks_.empty()) {
    const std::function<void()> task = std::move(tasks_.front());
    tasks_.pop_front();
    lock.unlock();
    task();
  } else if (has_request()) {
    run_request(lock, 0);
  }
  if (!lock.owns_lock()) lock.lock();
  if (--executing_ == 0) idle_.notify_all();
}

// Returns without the lock.
void Worker::run_request(std::unique_lock<std::mutex>& lock, size_t at) {
  const ApiRequest request = std::move(queue_[at]);
  queue_.erase(queue_.begin() + static_cast<ptrdiff_t>(at));
  queued_bytes_ -= request.body.size();
  lock.unlock();
  execute_(request);
}

void Worker::finish() {
  std::unique_lock lock(mutex_);
  idle_.wait(lock, [this] { return has_finished(); });
}

bool Worker::is_busy() {
  const std::lock_guard lock(mutex_);
  return !has_finished();
}

void Worker::let_others() {
  if (level_ == kLevelsMost) return;
  ++level_;
  {
    std::unique_lock lock(mutex_);
    while (is_due()) run_one(lock);
  }
  --level_;
}

void Worker::let_unrelated(std::string_view stream, uint64_t from) {
  // The limit lets the calling request continue under any load, and keeps the lock short while the queue is long.
  constexpr int kLookedAtMost = 128;
  if (level_ == kLevelsMost) return;
  const int level =
      std::exchange(level_, kLevelsMost);  // a nested request would not know of `stream`
  std::vector<uint64_t> waiting;           // the connections of the requests that are passed over
  std::unique_lock lock(mutex_);
  run_parked(lock);
  for (int looked = 0; looked < kLookedAtMost && !is_full_ && waiting.size() < queue_.size();
       ++looked) {
    const ApiRequest& next = queue_[waiting.size()];
    if (next.from == from || std::ranges::find(waiting, next.from) != waiting.end() ||
        request_concerns(next.subject, stream)) {
      waiting.push_back(next.from);
      continue;
    }
    run_request(lock, waiting.size());
    lock.lock();
    waiting.clear();  // a full queue may have been dropped meanwhile
  }
  level_ = level;
}

void Worker::run_waiting_requests() {
  const int level = std::exchange(level_, kLevelsMost);  // let_others() would run later tasks
  std::unique_lock lock(mutex_);
  for (size_t left = queue_.size(); left > 0 && !queue_.empty(); --left) {
    run_request(lock, 0);
    lock.lock();
  }
  level_ = level;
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
