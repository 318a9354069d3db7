#include "server/process/sharing/shared_drive.h"

#include <algorithm>
#include <bit>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "server/process/platform/loop_set.h"
#include "server/threads/reactor_thread.h"
#include "transport/platform/error.h"
#include "transport/platform/thread.h"
#include "transport/start_thread.h"

namespace pipit {
namespace {

static_assert(Mailbox::kMaxReactors == 8 * sizeof(ReactorSet));

constexpr int64_t kNoDeadline = INT64_MAX;

template <class Visit>
void for_each_reactor(ReactorSet reactors, const Visit& visit) {
  for (; reactors != 0; reactors &= reactors - 1)
    visit(static_cast<size_t>(std::countr_zero(reactors)));
}

// A reactor is in one of the sets shared_, alone_, recalled_ and ended_. mutex_ orders its turns on different threads. No thread
// holds mutex_ during a turn, but a turn may take it in wake(), under any other lock.
class SharedDrive final : public ThreadedDrive, private ReactorLoop::Sharer {
 public:
  SharedDrive(ReactorLoops& loops, std::unique_ptr<SharingRule> rule)
      : ThreadedDrive(loops), rule_(std::move(rule)), seats_(loops.size()) {}

  int error() const { return loop_set_.error() != 0 ? loop_set_.error() : alarm_.error(); }
  void run_on_threads(Chore chore) override;

 private:
  using Lock = std::unique_lock<std::mutex>;
  using Chores = std::vector<Chore>;
  // What belongs to one reactor.
  struct Seat {
    int64_t deadline_ms = kNoDeadline;  // of its loop's timers, while it shares
    std::condition_variable unparked;   // for its own thread
    Chores chores;                      // of its own thread
  };

  Result<void> start_threads() override;
  bool wake(ReactorLoop& other) override;

  // The shared thread.
  void run_shared();
  void await_events(Lock& lock);
  void turn(Lock& lock, size_t index);
  void set_alarm(int64_t delay_ns);
  // The own thread of a reactor.
  void run_own(size_t index);
  void join_shared(size_t index, bool is_added);
  // The balancer.
  void run_balancer();
  void recall_light_reactors(int64_t now_ns);

  // Any thread, with the lock.
  void release(ReactorSet reactors);
  void retire(ReactorSet reactors);
  static void run_chores(Lock& lock, Chores& chores);
  bool is_stalled() const { return turning_ != 0 && net::Loop::now_ns() >= alarm_ns_; }
  bool is_over() const { return std::cmp_equal(std::popcount(ended_), loops_.size()); }
  int backend_fd(size_t index) const { return loops_[index]->loop().backend_fd(); }

  const LoopSet loop_set_;  // of shared_
  const Alarm alarm_;       // for the balancer
  std::mutex mutex_;        // guards the members below
  const std::unique_ptr<SharingRule> rule_;
  std::vector<Seat> seats_;
  ReactorSet shared_ = 0, alone_ = 0, ended_ = 0;
  ReactorSet recalled_ = 0;  // still on their own threads, and asked to return
  // These three mean nothing for a reactor that is not in shared_.
  ReactorSet due_ = 0;       // need a turn
  ReactorSet readable_ = 0;  // need a turn that begins with a poll of their sockets
  ReactorSet turning_ = 0;   // at most one
  Chores shared_chores_;
  int64_t now_ns_ = 0;     // as the shared thread last read it
  int64_t looked_ns_ = 0;  // at loop_set_
  int64_t slept_ns_ = 0;   // the length of the last sleep
  int64_t alarm_ns_ = 0;   // 0: off
};

Result<void> SharedDrive::start_threads() {
  const auto add = [this](const char* name, std::function<void()> body) -> Result<void> {
    auto started = net::start_thread(name, std::move(body));
    if (!started.ok()) return started.take_error();
    threads_.push_back(std::move(started).value());
    return {};
  };
  // No thread does anything until all of them exist.
  const Lock lock(mutex_);
  Result<void> added = add("reactors", [this] { run_shared(); });
  if (added.ok()) added = add("pipit-balancer", [this] { run_balancer(); });
  for (size_t index = 0; index < loops_.size() && added.ok(); ++index)
    added = add("reactor", [this, index] { run_own(index); });
  const ReactorSet all = ~ReactorSet{0} >> (Mailbox::kMaxReactors - loops_.size());
  if (!added.ok()) {
    ended_ = all;
    return added;
  }
  for_each_reactor(all, [this](size_t index) {
    if (loop_set_.add(backend_fd(index))) {
      loop_set_.watch(backend_fd(index), index);
      shared_ |= only_reactor(index);
    }
  });
  readable_ = shared_;
  alone_ = all & ~shared_;
  started_ = loops_.size();
  return {};
}

void SharedDrive::run_on_threads(Chore chore) {
  ThreadedDrive::run_on_threads(chore);  // a thread that is not parked may stay so for long
  const auto add_to = [chore](Chores& chores) {
    if (std::ranges::find(chores, chore) == chores.end()) chores.push_back(chore);
  };
  const Lock lock(mutex_);
  add_to(shared_chores_);
  loop_set_.wake();
  for (Seat& seat : seats_) {
    add_to(seat.chores);
    seat.unparked.notify_one();
  }
}

void SharedDrive::run_chores(Lock& lock, Chores& chores) {
  const Chores taken = std::exchange(chores, {});
  lock.unlock();
  for (const Chore chore : taken) chore();
  lock.lock();
}

// If the balancer releases that reactor before its turn, it finds the work in the first turn on its own thread.
bool SharedDrive::wake(ReactorLoop& other) {
  const size_t index = other.reactor().index();
  if (index >= loops_.size() || loops_[index].get() != &other) return false;  // of another server
  const Lock lock(mutex_);
  due_ |= only_reactor(index);
  return (shared_ & only_reactor(index)) != 0;
}

void SharedDrive::run_shared() {
  ReactorThread mark;
  mark.enter();
  Lock lock(mutex_);
  now_ns_ = net::Loop::now_ns();
  rule_->note_wake(now_ns_);
  while (!is_over()) {
    if (shared_chores_.empty()) {
      await_events(lock);
    } else {
      run_chores(lock, shared_chores_);
      now_ns_ = net::Loop::now_ns();
    }
    for_each_reactor(due_ | readable_, [&](size_t index) {
      if ((shared_ & only_reactor(index)) != 0) turn(lock, index);
    });
  }
}

// Sleeps only if no reactor has work.
void SharedDrive::await_events(Lock& lock) {
  due_ &= shared_;
  readable_ &= shared_;
  const bool has_work = (due_ | readable_) != 0;
  if (has_work && now_ns_ - looked_ns_ < ReactorLoop::kLookNs) return;

  int64_t deadline_ms = kNoDeadline;
  for_each_reactor(shared_, [&](size_t index) {
    deadline_ms = std::min(deadline_ms, seats_[index].deadline_ms);
  });
  const int64_t began_ns = now_ns_;
  const int64_t timeout_ms = has_work ? 0
                             : deadline_ms == kNoDeadline
                                 ? -1
                                 : std::max<int64_t>(deadline_ms - began_ns / kNsPerMs, 0);
  if (timeout_ms != 0) {
    // Between frequent messages the alarm stays set, which saves two system calls. Otherwise it would wake the balancer in vain.
    if (alarm_ns_ != 0 && slept_ns_ > rule_->stall_ns() / 4) set_alarm(0);
    rule_->note_sleep(began_ns);
  }
  lock.unlock();
  const ReactorSet ready = loop_set_.wait(timeout_ms);
  lock.lock();
  looked_ns_ = now_ns_ = net::Loop::now_ns();
  if (timeout_ms != 0) {
    slept_ns_ = now_ns_ - began_ns;
    rule_->note_wake(now_ns_);
  }
  readable_ |= ready;
  if (const int64_t now_ms = now_ns_ / kNsPerMs; deadline_ms <= now_ms)
    for_each_reactor(shared_, [&](size_t index) {
      if (seats_[index].deadline_ms <= now_ms) readable_ |= only_reactor(index);
    });
}

void SharedDrive::turn(Lock& lock, size_t index) {
  const ReactorSet self = only_reactor(index);
  ReactorLoop& loop = *loops_[index];
  if (const int64_t stall_ns = rule_->stall_ns(); alarm_ns_ - now_ns_ < stall_ns / 4 * 3)
    set_alarm(stall_ns);
  const bool polls = (readable_ & self) != 0;
  due_ &= ~self;
  readable_ &= ~self;
  turning_ = self;
  lock.unlock();
  const int64_t timeout_ms = loop.step(*this, polls);
  lock.lock();
  turning_ = 0;
  now_ns_ = net::Loop::now_ns();
  if (loop.ended()) {
    shared_ &= ~self;
    loop_set_.remove(backend_fd(index));
    return retire(self);
  }
  seats_[index].deadline_ms = timeout_ms < 0 ? kNoDeadline : now_ns_ / kNsPerMs + timeout_ms;
  if (timeout_ms == 0) readable_ |= self;
  release(rule_->note_turn(index, now_ns_));
}

void SharedDrive::set_alarm(int64_t delay_ns) {
  alarm_ns_ = delay_ns == 0 ? 0 : now_ns_ + delay_ns;
  alarm_.set(delay_ns);
}

void SharedDrive::release(ReactorSet reactors) {
  reactors &= shared_ & ~turning_;
  if (reactors == 0) return;
  if (alone_ == 0) alarm_.wake();  // the balancer begins its long windows
  shared_ &= ~reactors;
  alone_ |= reactors;
  for_each_reactor(reactors, [this](size_t index) {
    loop_set_.remove(backend_fd(index));
    seats_[index].unparked.notify_one();
  });
}

void SharedDrive::retire(ReactorSet reactors) {
  ended_ |= reactors;
  if (!is_over()) return;
  loop_set_.wake();
  alarm_.wake();
  for (Seat& seat : seats_) seat.unparked.notify_one();
}

void SharedDrive::run_own(size_t index) {
  net::name_thread(("reactor-" + std::to_string(index)).c_str());
  const ReactorSet self = only_reactor(index);
  ReactorLoop& loop = *loops_[index];
  Seat& seat = seats_[index];
  Lock lock(mutex_);
  while (!is_over()) {
    if (!seat.chores.empty()) {
      run_chores(lock, seat.chores);
    } else if (((alone_ | recalled_) & self) == 0) {
      seat.unparked.wait(lock);
    } else {
      lock.unlock();
      loop.run();
      loop.leave();
      const bool is_added = !loop.ended() && loop_set_.add(backend_fd(index));
      lock.lock();
      alone_ &= ~self;
      recalled_ &= ~self;
      if (loop.ended())
        retire(self);
      else
        join_shared(index, is_added);
    }
  }
}

void SharedDrive::join_shared(size_t index, bool is_added) {
  const ReactorSet self = only_reactor(index);
  shared_ |= self;
  // The alarm of a stalled thread does not ring again.
  if (!is_added || is_stalled()) return release(self);
  loop_set_.watch(backend_fd(index), index);
  readable_ |= self;
  loop_set_.wake();
}

void SharedDrive::run_balancer() {
  Lock lock(mutex_);
  int64_t review_ns = 0;
  while (!is_over()) {
    if (is_stalled()) release(shared_);
    const int64_t now_ns = net::Loop::now_ns();
    if (alone_ != 0 && now_ns >= review_ns) {
      recall_light_reactors(now_ns);
      review_ns = now_ns + rule_->long_window_ns();
    }
    const int64_t timeout_ms = alone_ == 0 ? -1 : (review_ns - now_ns) / kNsPerMs + 1;
    lock.unlock();
    alarm_.wait(timeout_ms);
    lock.lock();
  }
}

void SharedDrive::recall_light_reactors(int64_t now_ns) {
  SharingRule::WorkTimes worked_ns{};
  for_each_reactor(alone_, [&](size_t index) {
    worked_ns[index] = loops_[index]->reactor().pulse().worked_ns();
  });
  const ReactorSet light = rule_->review(alone_, worked_ns, now_ns);
  alone_ &= ~light;
  recalled_ |= light;
  for_each_reactor(light, [this](size_t index) {
    loops_[index]->reactor().mailbox().post([&loop = loops_[index]->loop()] { loop.stop(); });
  });
}

}  // namespace

Result<std::unique_ptr<Drive>> make_shared_drive(ReactorLoops& loops,
                                                 std::unique_ptr<SharingRule> rule) {
  if (loops.size() < 2) return std::unique_ptr<Drive>();
  auto drive = std::make_unique<SharedDrive>(loops, std::move(rule));
  if (const int error = drive->error(); error != 0)
    return Error{Errc::io, error, "make_shared_drive",
                 std::string("cannot create an event loop: ") + net::error_text(error)};
  return std::unique_ptr<Drive>(std::move(drive));
}

}  // namespace pipit
