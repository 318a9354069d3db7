// CommitWait: lets the API worker wait for the outcomes in store::Commits. The worker either blocks in wait(), or parks its request
// and calls watch(). One worker; the store's thread reports.
#pragma once
#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <utility>

#include "jetstream/setup/stream_setup.h"
#include "jetstream/store/commits.h"

namespace pipit::js {

class CommitWait {
 public:
  // [start] As Progress::share().
  void share(const store::Commits& commits, std::function<void()> on_wait = {}) {
    commits_ = &commits;
    on_wait_ = std::move(on_wait);
  }
  // [start] Sets the function that watch() arms. Any thread may call it.
  void on_progress(std::function<void()> resume) { resume_ = std::move(resume); }
  // [any thread] Reports progress. False: nobody waits for more.
  bool wake();

  // [worker] Before the call whose ticket is waited for.
  void begin();
  // The error of the store if the ticket failed; Errc::closed after stop(). Waits for `through` as
  // well, which may fail: what the store deletes because of `ticket`, and deletes later then.
  Result<void> wait(store::Ticket ticket, AckWhen when, store::Ticket through = 0);
  // [worker] Calls `deletion`, which returns the ticket to wait for, and waits. On a full disk it fails if it follows a message in
  // the same moment. Messages pause after that, so it is repeated once.
  Result<void> delete_and_wait(const std::function<Result<store::Ticket>()>& deletion,
                               AckWhen when);
  // [any thread] True if the ticket is no longer pending. It may have failed.
  bool is_over(store::Ticket ticket, AckWhen when) const {
    return !commits_->is_pending(ticket, when);
  }
  // [worker] What wait() would return for this ticket; nothing if it would block.
  std::optional<Result<void>> outcome(store::Ticket ticket, AckWhen when) const;
  // [worker] The next commit, failure or wake() calls the function of on_progress(), once. Call this before outcome().
  void watch();
  void unwatch() { is_watched_ = false; }
  // [worker] Blocks until the event that watch() has asked for. False: the server stops.
  bool await_progress();
  // [any thread] Nobody waits any more.
  void stop();

 private:
  store::Commits empty_;  // used until share()
  const store::Commits* commits_ = &empty_;
  std::function<void()> on_wait_, resume_;
  std::atomic<bool> active_{false}, is_watched_{false};
  std::atomic<bool> stopped_{false};
  std::mutex mutex_;  // of `changed_`
  std::condition_variable changed_;
};

}  // namespace pipit::js
