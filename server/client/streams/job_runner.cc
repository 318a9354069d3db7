// JetStream::work(): a Consumption whose messages run as jobs on other threads.
//
// The home thread receives the jobs, keeps them alive, and requests as many as there is room for. A
// runner, which is a dedicated thread or a task of the program's executor, processes the waiting jobs
// in turn. Jobs wait only until a runner wakes, or if an abandoned pull request still delivers one.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "protocol/jetstream/ack_subject.h"
#include "server/client/client_home.h"
#include "server/client/client_link.h"
#include "server/client/consumption.h"
#include "server/client/jetstream_calls.h"
#include "server/client/job_scope.h"
#include "server/client/priority_scope.h"
#include "server/threads/callback_scope.h"
#include "server/threads/reactor_thread.h"
#include "transport/start_thread.h"

namespace pipit {
namespace {

constexpr const char* kWorkCall = "JetStream::work";
constexpr size_t kMaxConcurrency = 1024;
// Intervals between progress reports. The upper limit also covers an ack_wait that an update has
// shortened.
constexpr std::chrono::milliseconds kShortestBeat{1}, kUninformedBeat{1000}, kLongestBeat{5000};

// Its subscription, threads and tasks own it. No lock is held while it calls the link or the program.
class JobRunner : public std::enable_shared_from_this<JobRunner> {
 public:
  // `name`: of the consumer and its stream, for reports.
  JobRunner(const std::shared_ptr<ClientLink>& link, std::string name, WorkOptions options,
            Client::OnMessage on_job)
      : link_(link),
        name_(std::move(name)),
        options_(std::move(options)),
        on_job_(std::move(on_job)) {}
  JobRunner(const JobRunner&) = delete;
  JobRunner& operator=(const JobRunner&) = delete;
  ~JobRunner() {
    for (std::thread& thread : threads_) thread.detach();
  }

  Result<void> start_threads();
  Consumption::Order order(const JsApi& api);
  // [any thread] Starts no further job, and waits for the running ones. False: this thread must not wait.
  bool close();

 private:
  // [home]
  void take(const MessageView& job);
  void described(const ConsumerConfig& config);
  void plan_beat();
  void beat();
  void settle();
  // `is_failure`: the program has to learn of it even without an on_end.
  void end(const Error& why, bool is_failure);

  // [any thread]
  size_t room();
  // Works on jobs until none waits or, for a thread of its own, until stop().
  void run(bool is_own_thread);
  void run_job(const Message& job);
  // The thread of this running job is exiting. That ends the worker, which would otherwise take jobs that no thread runs.
  void abandon(const Message& job);
  // `why`: a string literal, which is reported unless the program has closed the worker.
  void stop(const char* why);
  void call_settle();
  // Does nothing if the job was answered.
  void answer(std::string_view reply, std::string_view word) const;

  const std::weak_ptr<ClientLink> link_;  // a subscription must not own its link
  const std::string name_;
  WorkOptions options_;  // a close() that has waited destroys its functions, and on_job_
  Client::OnMessage on_job_;
  std::weak_ptr<SubscriptionState> subscription_;  // set before the first job
  JobWaits waits_;

  // Only the home thread uses these three.
  std::chrono::milliseconds beat_ = kUninformedBeat;
  uint64_t timer_ = 0;  // runs while there are jobs; 0: none
  bool ended_ = false;

  std::mutex mutex_;  // guards the members below
  std::condition_variable has_job_, is_idle_;
  std::list<Message> waiting_, running_;
  std::vector<std::thread> threads_;
  size_t tasks_ = 0;                   // passed to the executor, and not finished yet
  const char* stop_reason_ = nullptr;  // null until stop()
};

Result<void> JobRunner::start_threads() {
  for (size_t count = 0; count < options_.concurrency && !options_.executor; ++count) {
    auto thread = net::start_thread(
        "pipit-job", [self = shared_from_this()] { self->run(true); }, net::Signals::of_caller);
    if (!thread.ok())
      return Error{Errc::io, thread.error().sys_errno, kWorkCall, thread.error().text};
    const std::lock_guard lock(mutex_);
    threads_.push_back(std::move(thread).value());
  }
  return {};
}

Consumption::Order JobRunner::order(const JsApi& api) {
  const auto self = shared_from_this();
  Consumption::Order order{api};
  order.on_message = [self](const MessageView& job) { self->take(job); };
  order.on_end = [self](const Error& why) { self->end(why, why.code != Errc::closed); };
  order.room = [self] { return self->room(); };
  order.on_subscribed = [self](const auto& state) {
    self->subscription_ = state;
    state->retains = true;
  };
  order.on_described = [self](const ConsumerConfig& config) { self->described(config); };
  // Each running job owns the runner.
  order.on_closed = [weak = weak_from_this()] {
    const auto open = weak.lock();
    return open == nullptr || open->close();
  };
  return order;
}

size_t JobRunner::room() {
  const std::lock_guard lock(mutex_);
  const size_t taken = waiting_.size() + running_.size();
  return stop_reason_ != nullptr ? 0 : options_.concurrency - std::min(taken, options_.concurrency);
}

void JobRunner::take(const MessageView& job) {
  link_.lock()->jobs.add(job.reply);
  std::unique_lock lock(mutex_);
  if (stop_reason_ != nullptr) {
    lock.unlock();
    return answer(job.reply, js::kUnseenNak);
  }
  waiting_.push_back(job.retain());
  const bool needs_task = options_.executor && tasks_ < options_.concurrency;
  if (needs_task) ++tasks_;
  lock.unlock();
  has_job_.notify_one();
  link_.lock()->set_busy(*subscription_.lock(), true);
  if (timer_ == 0) plan_beat();
  if (!needs_task) return;
  // Destroying the last copy of a task that never ran stops the worker.
  const auto self = shared_from_this();
  const std::shared_ptr<bool> has_run(new bool(false), [self](const bool* flag) {
    const std::unique_ptr<const bool> own(flag);
    if (!*own) self->stop("the executor has dropped a task");
  });
  const PriorityScope priority(false);
  options_.executor([self, has_run] {
    if (!std::exchange(*has_run, true)) self->run(false);
  });
}

void JobRunner::run(bool is_own_thread) {
  std::unique_lock lock(mutex_);
  for (;;) {
    if (is_own_thread)
      has_job_.wait(lock, [this] { return stop_reason_ != nullptr || !waiting_.empty(); });
    if (waiting_.empty()) break;
    const auto job = waiting_.begin();
    running_.splice(running_.end(), waiting_, job);
    lock.unlock();
    run_job(*job);
    lock.lock();
    running_.erase(job);
    is_idle_.notify_all();
    // A task ends before the next job is requested, so that it does not keep a thread of the executor for ever.
    const bool ends = !is_own_thread && waiting_.empty();
    if (ends) --tasks_;
    lock.unlock();
    call_settle();
    if (ends) return;
    lock.lock();
  }
  if (!is_own_thread) --tasks_;
}

void JobRunner::run_job(const Message& job) {
  const auto link = link_.lock();
  const auto state = subscription_.lock();
  if (link == nullptr || link->closed() || state == nullptr || state->closed.load())
    return answer(job->reply, js::kUnseenNak);
  const JobScope scope(*link, waits_);
  const std::optional<std::string> thrown = call_job(on_job_, *job, [&] { abandon(job); });
  if (!thrown) return void(link->jobs.remove(job->reply));
  const Error failure{Errc::io, 0, kWorkCall,
                      naming_subject("a job of " + name_ + " has thrown", *thrown)};
  // The raw pointer is safe, because the link itself runs this callback.
  const auto report = [home = link.get(), failure](const Result<void>&) {
    if (home->client != nullptr) home->client->report_failure(failure);
  };
  (void)link->post(report, kWorkCall);
  answer(job->reply, "-NAK");
}

void JobRunner::abandon(const Message& job) {
  stop("a thread has exited inside a job");
  answer(job->reply, "-NAK");
  std::unique_lock lock(mutex_);
  running_.remove_if([&job](const Message& each) { return &each == &job; });
  is_idle_.notify_all();
  lock.unlock();
  call_settle();
}

// If the client's queue is full, the next beat() calls it again.
void JobRunner::call_settle() {
  const auto link = link_.lock();
  const auto state = subscription_.lock();
  if (link == nullptr || state == nullptr) return;
  (void)link->call_later(state, {},
                         [weak = weak_from_this()](const Result<MessageView>& over) {
                           const auto self = weak.lock();
                           if (self != nullptr && over.error().code == Errc::timeout)
                             self->settle();
                         },
                         kWorkCall, {});
}

// Runs after a job has ended, as a callback of the subscription, and requests more jobs.
void JobRunner::settle() {
  std::unique_lock lock(mutex_);
  const bool is_idle = waiting_.empty() && running_.empty();
  const char* const stop_reason = stop_reason_;
  lock.unlock();
  const auto link = link_.lock();
  const auto state = subscription_.lock();
  if (is_idle) {
    link->cancel_timer(std::exchange(timer_, 0));
    link->set_busy(*state, false);
  }
  if (stop_reason != nullptr) return end({Errc::closed, 0, kWorkCall, stop_reason}, true);
  state->own.on_resumed();
}

void JobRunner::described(const ConsumerConfig& config) {
  std::chrono::nanoseconds wait = config.ack_wait;
  for (const std::chrono::nanoseconds each : config.backoff) wait = std::min(wait, each);
  if (wait.count() <= 0) return;
  beat_ = std::clamp(std::chrono::floor<std::chrono::milliseconds>(wait / 3), kShortestBeat,
                     kLongestBeat);
  if (timer_ == 0) return;
  link_.lock()->cancel_timer(timer_);
  beat();
}

// This is not a subscription timer, because close() waits for jobs that still need their
// keep-alive.
void JobRunner::plan_beat() {
  const auto link = link_.lock();
  timer_ = link->next_number();
  // Client::drain() need not wait for it: it may outlast a worker that was closed.
  const bool in_handler = std::exchange(link->in_handler, false);
  (void)link->start_timer(
      timer_, beat_,
      [weak = weak_from_this()](const Error& over) {
        const auto self = weak.lock();
        if (self != nullptr && over.code == Errc::timeout) self->beat();
      },
      kWorkCall);
  link->in_handler = in_handler;
}

void JobRunner::beat() {
  std::vector<std::string> replies;
  std::unique_lock lock(mutex_);
  for (const auto* const jobs : {&waiting_, &running_})
    for (const Message& job : *jobs) replies.emplace_back(job->reply);
  lock.unlock();
  timer_ = 0;
  call_settle();
  if (replies.empty()) return;
  plan_beat();
  if (!options_.keep_alive) return;
  const auto link = link_.lock();
  for (const std::string& reply : replies)
    if (reply.starts_with(js::kAckPrefix)) link->keep_alive(reply);
}

void JobRunner::end(const Error& why, bool is_failure) {
  if (std::exchange(ended_, true)) return;
  Error error = why;
  error.where = kWorkCall;
  const PriorityScope priority(false);
  if (options_.on_end) return options_.on_end(error);
  error.text = "the worker of " + name_ + " has ended: " + why.text;
  if (const auto link = link_.lock(); is_failure && link->client != nullptr)
    link->client->report_failure(error);
}

void JobRunner::answer(std::string_view reply, std::string_view word) const {
  const auto link = link_.lock();
  if (link != nullptr && link->jobs.remove(reply) && reply.starts_with(js::kAckPrefix))
    (void)link->publish({.subject = reply, .bytes = word}, kWorkCall);
}

void JobRunner::stop(const char* why) {
  std::list<Message> unstarted;
  std::unique_lock lock(mutex_);
  stop_reason_ = why;
  unstarted.swap(waiting_);
  lock.unlock();
  has_job_.notify_all();
  for (const Message& job : unstarted) answer(job->reply, js::kUnseenNak);
  call_settle();
}

bool JobRunner::close() {
  stop("the worker is closed");
  const auto link = link_.lock();
  if (link == nullptr) return true;
  if (CallbackScope::here() || (link->here() && ReactorThread::Working::here())) return false;
  // A job must not wait for itself, or for one of another worker that waits for it.
  if (JobScope::is_in_job_of(*link)) return false;
  waits_.block_this_thread();
  std::unique_lock lock(mutex_);
  is_idle_.wait(lock, [this] { return running_.empty(); });
  std::vector<std::thread> threads = std::exchange(threads_, {});
  const auto on_job = std::exchange(on_job_, nullptr);
  const auto on_end = std::exchange(options_.on_end, nullptr);
  const auto executor = std::exchange(options_.executor, nullptr);
  lock.unlock();
  for (std::thread& thread : threads) thread.join();
  return true;
}

}  // namespace

Result<Subscription> JetStream::work(std::string_view stream, std::string_view consumer,
                                     WorkOptions options,
                                     Callback<void(const MessageView&)> on_job) const noexcept {
  PIPIT_TRY(check_name("stream", stream, kWorkCall));
  PIPIT_TRY(check_name("consumer", consumer, kWorkCall));
  if (!on_job) return Error{Errc::invalid_argument, 0, kWorkCall, "the callback is null"};
  if (options.concurrency == 0 || options.concurrency > kMaxConcurrency)
    return Error{Errc::invalid_argument, 0, kWorkCall, "concurrency has to be 1 to 1024"};
  const auto runner = std::make_shared<JobRunner>(
      link_, "consumer " + std::string(consumer) + " of stream " + std::string(stream),
      std::move(options), std::move(on_job));
  Consumption::Order order = runner->order(*this);
  order.stream = stream;
  order.consumer = consumer;
  auto begun = runner->start_threads().and_then([&] {
    const PriorityScope priority(true);
    return Consumption::begin(link_, std::move(order), timeout_, kWorkCall);
  });
  if (!begun.ok()) runner->close();
  return begun;
}

}  // namespace pipit
