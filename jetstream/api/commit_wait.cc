#include "jetstream/api/commit_wait.h"

#include <algorithm>
#include <cerrno>

namespace pipit::js {

bool CommitWait::wake() {
  if (!active_) return false;
  const std::lock_guard lock(mutex_);
  changed_.notify_all();
  return true;
}

void CommitWait::failed(const FailedTickets& tickets) {
  const std::lock_guard lock(mutex_);
  if (!active_) return;
  failed_.push_back(tickets);
  changed_.notify_all();
}

void CommitWait::begin() {
  {
    const std::lock_guard lock(mutex_);
    failed_.clear();
    active_ = true;
  }
  if (on_wait_) on_wait_();
}

Result<void> CommitWait::wait(store::Ticket ticket, AckWhen when, store::Ticket through) {
  std::unique_lock lock(mutex_);
  const auto failure = [&](store::Ticket of) {
    return std::find_if(failed_.begin(), failed_.end(), [&](const FailedTickets& each) {
      return each.from <= of && of <= each.through;
    });
  };
  const auto has_ended = [&](store::Ticket one) {
    return is_over(one, when) || failure(one) != failed_.end();
  };
  changed_.wait(lock, [&] {
    return stopped_ || failure(ticket) != failed_.end() ||
           (has_ended(ticket) && has_ended(through));
  });
  active_ = false;
  // A failed ticket is passed by later ones that did not fail, so failures come first.
  if (const auto found = failure(ticket); found != failed_.end()) return found->error;
  if (stopped_) return Error{Errc::closed, 0, "JetStream", "the server stops"};
  return {};
}

Result<void> CommitWait::delete_and_wait(const std::function<Result<store::Ticket>()>& deletion,
                                         AckWhen when) {
  for (bool is_first = true;; is_first = false) {
    begin();
    const auto ticket = deletion();
    Result<void> safe = ticket ? wait(ticket.value(), when) : ticket.error();
    if (safe || !is_first || safe.error().sys_errno != ENOSPC) return safe;
  }
}

void CommitWait::stop() {
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  changed_.notify_all();
}

}  // namespace pipit::js
