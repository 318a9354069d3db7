// How a ClientLink runs the program's callbacks, waits for them, and destroys them.
#include <atomic>
#include <chrono>
#include <functional>
#include <mutex>
#include <utility>

#include "server/client/client_link.h"
#include "server/client/priority_scope.h"
#include "server/threads/callback_scope.h"
#include "server/threads/reactor_thread.h"

namespace pipit {

void ClientLink::set_running(const void* who) {
  running_.store(who, std::memory_order_seq_cst);  // I2
  if (waiters_.load(std::memory_order_seq_cst) != 0) wake(std::unique_lock(mutex_));
}

void ClientLink::give_up(const RequestOrder& order, Errc code, const char* text, bool alone) {
  const auto of = order.timer_of ? order.timer_of->lock() : nullptr;
  if (order.timer_of && of == nullptr) return;
  if (alone) set_running(of != nullptr ? static_cast<const void*>(of.get()) : &order);
  const bool unwanted = of != nullptr && of->closed.load(std::memory_order_seq_cst);  // I2
  const bool outer = std::exchange(in_handler, order.of_handler);
  const PriorityScope priority(order.has_priority());
  if (!unwanted && !close_asked())
    call_program([&] {
      order.on_reply.get()(Error{code, 0, "Client::request", naming_subject(text, order.subject)});
    });
  in_handler = outer;
  if (alone) set_running(nullptr);
}

void ClientLink::notify_program(const std::function<void()>& call) {
  set_running(&call);
  if (!close_asked()) call_program(call);  // I2
  set_running(nullptr);
}

void ClientLink::call_on_error(const Error& error) {
  notify_program([&] { on_error_.get()(error); });
}

void ClientLink::lose_home() {
  has_lost_home_ = true;
  end(proto::CloseReason::client_closed);
  set_running(nullptr);
  if (is_remote()) park_thread();  // unwinding would destroy its event loop, which is running
}

void ClientLink::wait_for_callback(const void* who) {
  if (CallbackScope::here()) return;
  waiters_.fetch_add(1, std::memory_order_seq_cst);
  {
    std::unique_lock lock(mutex_);
    wait_until(lock, Clock::now() + bounded(std::chrono::milliseconds::max()), [&] {
      const void* running = running_.load(std::memory_order_seq_cst);
      return who == nullptr ? running == nullptr : running != who;
    });
  }
  waiters_.fetch_sub(1, std::memory_order_relaxed);
}

bool ClientLink::may_destroy_callbacks() const {
  return !CallbackScope::here() && !(here() && ReactorThread::Working::here());
}

void ClientLink::destroy_callbacks(const SubscriptionState& state) {
  if (!may_destroy_callbacks()) return;
  std::unique_lock lock(mutex_);
  const auto on_drained = state.on_drained.lock();
  lock.unlock();
  if (on_drained != nullptr) on_drained->destroy();
  state.on_message.destroy();
}

void ClientLink::destroy_all_callbacks() {
  CallbackRegistry::AbandonedAwaits awaits = callbacks_->destroy_all();
  if (awaits.empty()) return;
  std::unique_lock lock(mutex_);
  for (auto& finish : awaits) abandoned_awaits_.push_back(std::move(finish));
  lock.unlock();
  if (!doorbell_->ring(shared_from_this())) finish_abandoned_awaits();
}

void ClientLink::finish_abandoned_awaits() {
  std::unique_lock lock(mutex_);
  const CallbackRegistry::AbandonedAwaits awaits = std::exchange(abandoned_awaits_, {});
  lock.unlock();
  const CallbackScope scope;
  for (const auto& finish : awaits) finish();
}

}  // namespace pipit
