// Worker: executes the requests of the API of one account, one after the other, on a thread of a pool, so that no
// reactor waits for a disk. When too many wait, all of them are dropped, as on nats-server: their clients
// time out and ask again, and the queue cannot grow without end. A request that waits for a commit leaves the queue, and is parked in
// ActiveRequests.
//
// Before it reads a stream, it lets the stream's reactor take its mail (Homes::catch_up), so it finds all earlier
// publishes. It changes a running stream by posting a new immutable StreamSetup to that reactor.
#pragma once
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/runtime/worker_pool.h"
#include "server/buffers/budget/memory_use.h"

namespace pipit::js {

class Requester;

struct ApiRequest {
  std::string subject, reply, headers, body;
  std::shared_ptr<Requester> requester = nullptr;
  bool by_server = false;  // as in HostMessage
  uint64_t from = 0;       // as in HostMessage
};

class Worker {
 public:
  // At most `limit` requests wait, and only as many bytes as `memory` has room for in transit; a single request may be larger.
  // `memory` outlives this; null: no limit.
  Worker(size_t limit, std::function<void(const ApiRequest&)> execute,
         const MemoryUse* memory = nullptr);
  ~Worker() { stop(); }

  // [any thread] How many were dropped, this one included; 0: it waits its turn.
  size_t push(ApiRequest request);
  // [any thread] Something else to do, before the next request. Never dropped, but by
  // stop(): whoever asks limits how much that is.
  void push(std::function<void()> task);
  // [start] Sets the function that continues parked requests.
  void on_resume(std::function<void()> resume) { resume_ = std::move(resume); }
  // [any thread] Has the worker call that function soon.
  void resume();
  // [on the worker] Parked requests count towards the limit, and keep the worker busy for claim() and finish(). While `is_full`,
  // further requests stay in the queue.
  void set_parked(size_t count, bool is_full);
  // [any thread] Lets the caller answer a request in place of the worker. False: the worker is busy, or does not run.
  // True: the worker executes nothing until release().
  bool claim();
  // [any thread] After claim(). `undone`: the request was not answered, and is executed before all others.
  void release(std::optional<ApiRequest> undone);
  // [in a request or task] For a request that takes long, between two of its steps: executes the requests that have
  // come meanwhile. Does nothing if such requests are nested some levels deep already.
  void let_others();
  // [in a request] The same for a request of `from` that is changing a stream. It executes no tasks, and of the first waiting
  // requests only those that do not concern that stream. The requests of each connection keep their order.
  void let_unrelated(std::string_view stream, uint64_t from);
  // [in a task] Executes the requests that wait now, and nothing else, so that the rest of the task comes after them.
  void run_waiting_requests();
  // Executes what has come and what comes, on threads of `pool`, which outlives this.
  void start(WorkerPool& pool);
  // [any thread except the worker's] Returns when all requests have been executed, or at once if the worker was not
  // started. The caller makes sure that no more requests arrive.
  void finish();
  // [any thread] True if finish() would wait.
  bool is_busy();
  // [any thread] The request at hand is the last one, others are dropped.
  void begin_stop();
  // The same, and waits until that one is finished. Idempotent. [not the worker]
  void stop();

 private:
  WorkerPool::Next step();
  // With the lock.
  bool has_request() const { return !queue_.empty() && !is_full_; }
  bool is_due() const {
    return !stop_ && !claimed_ && (resumes_ || has_request() || !tasks_.empty());
  }
  bool is_idle() const {
    return !claimed_ && executing_ == 0 && parked_ == 0 && queue_.empty() && tasks_.empty();
  }
  bool has_finished() const { return stop_ || !started_ || is_idle(); }
  void run_parked(std::unique_lock<std::mutex>& lock);
  // With the lock, which it gives back meanwhile. Requires: there is something to do.
  void run_one(std::unique_lock<std::mutex>& lock);
  void run_request(std::unique_lock<std::mutex>& lock, size_t at);  // of `queue_`

  const size_t limit_;
  const MemoryUse* const memory_;
  const std::function<void(const ApiRequest&)> execute_;
  std::function<void()> resume_;
  std::mutex mutex_;
  std::condition_variable idle_;
  std::deque<ApiRequest> queue_;
  size_t queued_bytes_ = 0;  // of the bodies in `queue_`
  std::deque<std::function<void()>> tasks_;
  size_t parked_ = 0;
  bool is_full_ = false, resumes_ = false;
  bool stop_ = false, started_ = false, claimed_ = false;
  int executing_ = 0;  // more than one by let_others()
  int level_ = 0;      // of let_others(); of the step at hand
  WorkerPool::Job job_{[this] { return step(); }};
};

}  // namespace pipit::js
