// Progress: lets one reader, such as a shard, wait for the store's commits. The outcomes themselves are in store::Commits.
//
// The reader calls watch() before it queries an outcome, and the store records an outcome before it asks wakes(). So the
// reader either sees that outcome, or is woken.
#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

#include "jetstream/store/commits.h"

namespace pipit::js {

class Progress {
 public:
  // [start] `commits` outlives the reader's queries. `on_wait` is called whenever the reader begins to wait; it may be null.
  void share(const store::Commits& commits, std::function<void()> on_wait = {}) {
    commits_ = &commits;
    on_wait_ = std::move(on_wait);
  }
  const store::Commits& commits() const { return *commits_; }

  // [store thread] Call it after a commit. True: wake the reader. After a failure, wake it in any case.
  bool wakes() { return waits_.load() && waits_.exchange(false); }
  // [store thread] Counts a failure that has no tickets: the store has refused or lost writes, which must be repeated.
  void count_lost_writes() { ++lost_writes_; }

  // [reader] Asks to be woken by the next commit.
  void watch() {
    if (!waits_.exchange(true) && on_wait_) on_wait_();
  }
  // [reader] It waits for nothing.
  void rest() { waits_ = false; }
  // [any thread] Rises with each failure. Anything that was read of uncommitted writes is valid until then.
  uint64_t failures() const { return commits_->failures() + lost_writes_.load(); }

 private:
  store::Commits empty_;  // used until share()
  const store::Commits* commits_ = &empty_;
  std::function<void()> on_wait_;
  std::atomic<bool> waits_{false};
  std::atomic<uint64_t> lost_writes_{0};
};

}  // namespace pipit::js
