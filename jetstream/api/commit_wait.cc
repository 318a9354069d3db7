#include "jetstream/api/commit_wait.h"

#include <algorithm>
#include <cerrno>

namespace pipit::js {
namespace {

constexpr size_t kMaxFailureRanges = 64;

Error stopped_error() { return {Errc::closed, 0, "JetStream", "the server is shutting down"}; }

}  // namespace

bool CommitWait::wake() {
  if (is_watched_ && is_watched_.exchange(false)) resume_();
  if (!active_) return false;
  const std::lock_guard lock(mutex_);
  changed_.notify_all();
  return true;
}

void CommitWait::failed(const FailedTickets& tickets) {
  // Storage also reports failures without tickets, which must not enter the history.
  if (tickets.through == 0 || tickets.from > tickets.through) return;
  {
    const std::lock_guard lock(mutex_);
    // Merging can make a very old ticket look failed, but never a failed one look committed.
    if (failed_.size() == kMaxFailureRanges) {
      failed_[1].from = std::min(failed_[0].from, failed_[1].from);
      failed_.erase(failed_.begin());
    }
    failed_.push_back(tickets);
  }
  (void)wake();
}

void CommitWait::begin() {
  active_ = true;
  if (on_wait_) on_wait_();
}

const FailedTickets* CommitWait::find_failure(store::Ticket ticket, AckWhen when) const {
  if (when == AckWhen::at_once) return nullptr;  // the ticket belongs to the memory store
  for (const FailedTickets& each : failed_)
    if (each.from <= ticket && ticket <= each.through) return &each;
  return nullptr;
}

Result<void> CommitWait::wait(store::Ticket ticket, AckWhen when, store::Ticket through) {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] {
    return stopped_ || find_failure(ticket, when) != nullptr ||
           (is_over(ticket, when) &&
            (is_over(through, when) || find_failure(through, when) != nullptr));
  });
  active_ = false;
  // A failed ticket is passed by later ones that did not fail, so failures come first.
  if (const FailedTickets* const failure = find_failure(ticket, when)) return failure->error;
  if (stopped_) return stopped_error();
  return {};
}

std::optional<Result<void>> CommitWait::outcome(store::Ticket ticket, AckWhen when) const {
  const std::lock_guard lock(mutex_);
  if (const FailedTickets* const failure = find_failure(ticket, when))
    return Result<void>(failure->error);
  if (stopped_) return Result<void>(stopped_error());
  if (is_over(ticket, when)) return Result<void>();
  return std::nullopt;
}

void CommitWait::watch() {
  is_watched_ = true;
  if (on_wait_) on_wait_();
}

bool CommitWait::await_progress() {
  begin();
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return stopped_ || !is_watched_; });
  active_ = false;
  return !stopped_;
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
