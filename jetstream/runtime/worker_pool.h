// WorkerPool: a few threads that share the work of many objects, such as the accounts of a server.
//
// The work is organised in jobs. A Job consists of steps, of which one runs at a time, on any of the threads. Jobs
// with work take turns, one step each. A step may wait for a disk or a reactor, but not for another job of the same
// pool, because all threads may be busy.
//
// A thread is started when work waits and all others are busy. If the system has no more threads, the work waits for
// the existing ones, and the log reports it.
#pragma once
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "jetstream/runtime/timer_queue.h"
#include "pipit/result.h"

namespace pipit::js {

class WorkerPool {
 public:
  using Clock = std::chrono::steady_clock;
  // When the next step is due. wake() brings it forward.
  enum class Next : uint8_t { at_once, in_a_second, when_woken };

  class Job {
   public:
    explicit Job(std::function<Next()> step) : step_(std::move(step)) {}
    ~Job() { end(); }
    Job(const Job&) = delete;

    // [any thread] From now on wake() has an effect. If there is work already, call wake() afterwards. `pool`
    // outlives the job. Requires: begin() was not called before.
    void begin(WorkerPool& pool);
    // [any thread] Runs the next step as soon as a thread is free. Before begin() this does nothing.
    void wake();
    // [any thread, not in a step] Returns when the running step has ended; no other follows. Idempotent.
    void end();

   private:
    friend class WorkerPool;
    friend class TimerQueue<Job>;
    enum class State : uint8_t { idle, ready, running };

    const std::function<Next()> step_;
    std::atomic<WorkerPool*> pool_{nullptr};
    // Guarded by the pool's mutex:
    State state_ = State::idle;
    bool woken_ = false;  // wake() was called during its step
    bool ended_ = false;
    int64_t due_ns_ = 0;
  };

  // `most`: the upper limit of threads. `complain` gets a line for the log if a thread cannot be started.
  WorkerPool(size_t most, std::function<void(const std::string& line)> complain);
  // All jobs must have ended.
  ~WorkerPool();
  // Starts the first thread now, so that work is done even if the system has no threads later. Without this call it
  // starts when the first job has work. Errc::io: the system has no more threads.
  Result<void> start();
  size_t threads() const;

 private:
  // Call these with mutex_ locked. call_another() returns a complaint, to be passed to complain_ after unlocking;
  // empty: none.
  void make_ready(Job& job);
  std::string call_another();
  void run();

  const size_t most_;
  const std::function<void(const std::string&)> complain_;
  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable changed_, step_ended_;
  std::deque<Job*> ready_;
  TimerQueue<Job> timers_;  // of idle jobs, by Clock
  std::vector<std::thread> threads_;
  size_t idle_ = 0;
  Clock::time_point complained_{};
  bool stop_ = false;
};

}  // namespace pipit::js
