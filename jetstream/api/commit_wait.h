// CommitWait: how the worker of the API waits until what it did to the store is safe, before it
// says so. One worker; the store's thread reports.
#pragma once
#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <vector>

#include "jetstream/setup/stream_setup.h"
#include "jetstream/stream/progress.h"

namespace pipit::js {

class CommitWait {
 public:
  // [start] As Progress::share().
  void share(const Commits& commits, std::function<void()> on_wait) {
    commits_ = &commits;
    on_wait_ = std::move(on_wait);
  }
  // [store thread] There is news. False: nobody waits for more.
  bool wake();
  void written(store::Ticket through) {
    own_.written = through;
    (void)wake();
  }
  void durable(store::Ticket through) {
    own_.durable = through;
    (void)wake();
  }
  void failed(const FailedTickets& tickets);

  // [worker] Before the call whose ticket is waited for.
  void begin();
  // The error of the store if the ticket failed; Errc::closed after stop(). Waits for `through` as
  // well, which may fail: what the store deletes because of `ticket`, and deletes later then.
  Result<void> wait(store::Ticket ticket, AckWhen when, store::Ticket through = 0);
  // [worker] Calls `deletion`, which returns the ticket to wait for, and waits. On a full disk it fails if it follows a message in
  // the same moment. Messages pause after that, so it is repeated once.
  Result<void> delete_and_wait(const std::function<Result<store::Ticket>()>& deletion,
                               AckWhen when);
  // [any thread] True if wait() for this ticket would return at once.
  bool is_over(store::Ticket ticket, AckWhen when) const {
    return when == AckWhen::at_once ||
           (when == AckWhen::durable ? commits_->durable : commits_->written) >= ticket;
  }
  // [any thread] Nobody waits any more.
  void stop();

 private:
  Commits own_;
  const Commits* commits_ = &own_;
  std::function<void()> on_wait_;
  std::atomic<bool> active_{false};
  std::mutex mutex_;  // of what follows
  std::condition_variable changed_;
  std::vector<FailedTickets> failed_;
  bool stopped_ = false;
};

}  // namespace pipit::js
