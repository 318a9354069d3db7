#include "jetstream/runtime/worker_pool.h"

#include <utility>

#include "jetstream/store/start_thread.h"

namespace pipit::js {
namespace {

constexpr auto kComplainEvery = std::chrono::seconds(10);

int64_t steady_now_ns() {
  return std::chrono::nanoseconds(WorkerPool::Clock::now().time_since_epoch()).count();
}

}  // namespace

void WorkerPool::Job::begin(WorkerPool& pool) {
  PIPIT_ASSERT(pool_.load() == nullptr);
  pool_ = &pool;
}

void WorkerPool::Job::wake() {
  WorkerPool* const pool = pool_;
  if (pool == nullptr) return;
  std::string complaint;
  {
    const std::lock_guard lock(pool->mutex_);
    if (ended_ || state_ == State::ready) return;
    if (state_ == State::running) {
      woken_ = true;
      return;
    }
    pool->make_ready(*this);
    complaint = pool->call_another();
  }
  if (!complaint.empty()) pool->complain_(complaint);
}

void WorkerPool::Job::end() {
  WorkerPool* const pool = pool_;
  if (pool == nullptr) return;
  std::unique_lock lock(pool->mutex_);
  ended_ = true;
  if (state_ == State::ready) {
    std::erase(pool->ready_, this);
    state_ = State::idle;
  }
  pool->timers_.set(*this, 0);
  pool->step_ended_.wait(lock, [this] { return state_ != State::running; });
}

WorkerPool::WorkerPool(size_t most, std::function<void(const std::string&)> complain)
    : most_(most), complain_(std::move(complain)) {}

WorkerPool::~WorkerPool() {
  std::vector<std::thread> ended;
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
    ended.swap(threads_);
    changed_.notify_all();
  }
  for (std::thread& thread : ended) thread.join();
}

Result<void> WorkerPool::start() {
  const std::lock_guard lock(mutex_);
  if (!threads_.empty()) return {};
  auto thread = store::start_thread([this] { run(); });
  if (!thread) return thread.take_error();
  threads_.push_back(std::move(thread).value());
  return {};
}

size_t WorkerPool::threads() const {
  const std::lock_guard lock(mutex_);
  return threads_.size();
}

void WorkerPool::make_ready(Job& job) {
  timers_.set(job, 0);
  job.state_ = Job::State::ready;
  ready_.push_back(&job);
}

// Wakes or starts a thread for a ready job.
std::string WorkerPool::call_another() {
  changed_.notify_one();
  if (idle_ >= ready_.size() || stop_ || threads_.size() >= most_) return {};
  auto thread = store::start_thread([this] { run(); });
  if (thread) {
    threads_.push_back(std::move(thread).value());
    return {};
  }
  const Clock::time_point now = Clock::now();
  if (complained_ != Clock::time_point() && now - complained_ < kComplainEvery) return {};
  complained_ = now;
  return thread.error().text + "; continuing with " + std::to_string(threads_.size()) +
         " worker threads";
}

void WorkerPool::run() {
  store::name_thread("pipit-jetstream");
  std::unique_lock lock(mutex_);
  while (!stop_) {
    while (Job* const due = timers_.pop_due(steady_now_ns())) make_ready(*due);
    if (ready_.empty()) {
      ++idle_;
      if (timers_.next_ns() == 0)
        changed_.wait(lock);
      else
        changed_.wait_until(lock, Clock::time_point(std::chrono::nanoseconds(timers_.next_ns())));
      --idle_;
      continue;
    }
    Job& job = *ready_.front();
    ready_.pop_front();
    job.state_ = Job::State::running;
    job.woken_ = false;
    const std::string complaint = ready_.empty() ? std::string() : call_another();
    if (timers_.next_ns() != 0) changed_.notify_one();  // another thread has to watch the timers
    lock.unlock();
    if (!complaint.empty()) complain_(complaint);
    const Next next = job.step_();
    lock.lock();
    job.state_ = Job::State::idle;
    if (job.ended_) {
      step_ended_.notify_all();  // the job may be gone from here on
    } else if (job.woken_ || next == Next::at_once) {
      job.state_ = Job::State::ready;
      ready_.push_back(&job);
    } else if (next == Next::in_a_second) {
      timers_.set(job, steady_now_ns() + 1'000'000'000);
    }
  }
}

}  // namespace pipit::js
