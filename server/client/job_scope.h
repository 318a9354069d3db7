// JobScope marks a thread while it runs a job of JetStream::work().
//
// A thread that waits for jobs may be the one that runs their server. It runs nothing meanwhile, so a job that waited for that
// server would wait for its whole timeout. JobWaits makes these calls fail at once.
#pragma once
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/client.h"

namespace pipit {

// Tracks the blocking calls of one worker's jobs. Any thread. The caller may hold a link's mutex,
// except in block_this_thread().
class JobWaits {
 public:
  // Call this before a job waits in a call of `link`.
  void note(const std::weak_ptr<ClientLink>& link);
  // The calling thread waits for the jobs from now on. Wakes the jobs that wait in a call.
  void block_this_thread();
  bool is_blocked(std::thread::id thread) const;

 private:
  mutable std::mutex mutex_;  // guards the members below
  std::vector<std::weak_ptr<ClientLink>> links_;
  std::vector<std::thread::id> blocked_;
};

class JobScope {
 public:
  // `link`: the client of the worker. Both outlive this.
  JobScope(ClientLink& link, JobWaits& waits)
      : link_(link), waits_(waits), outer_(std::exchange(current_, this)) {}
  ~JobScope() { current_ = outer_; }
  JobScope(const JobScope&) = delete;
  JobScope& operator=(const JobScope&) = delete;

  // Null: this thread runs no job.
  static const JobScope* current() { return current_; }
  // Whether this thread runs a job of that client. A job may run tasks of its executor, and so other jobs.
  static bool is_in_job_of(const ClientLink& link) {
    const JobScope* job = current_;
    while (job != nullptr && &job->link_ != &link) job = job->outer_;
    return job != nullptr;
  }

  ClientLink& link() const { return link_; }
  JobWaits& waits() const { return waits_; }

 private:
  static inline thread_local const JobScope* current_ = nullptr;

  ClientLink& link_;
  JobWaits& waits_;
  const JobScope* const outer_;
};

// Returns the text of the exception that `on_job` has thrown, if any. If the thread exits inside `on_job`, it calls `on_exit`
// and does not return.
std::optional<std::string> call_job(const Client::OnMessage& on_job, const MessageView& job,
                                    const std::function<void()>& on_exit);

}  // namespace pipit
