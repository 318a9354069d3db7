// CopyWait: why a mirror or source pauses. Its next message would displace one whose copies for MQTT sessions are not stored yet.
//
// Made on the stream's reactor, and then used by the follower alone. It may outlive the stream.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "jetstream/runtime/publish_results.h"

namespace pipit::js {

class CopyWait {
 public:
  // `last_done` is the value that CopyBacklog::last_done had before the stream decided to wait.
  CopyWait(std::shared_ptr<PublishResults> results, CopyBacklogRef backlog, uint64_t last_done)
      : results_(std::move(results)), backlog_(std::move(backlog)), last_done_(last_done) {}
  CopyWait(const CopyWait&) = delete;
  CopyWait& operator=(const CopyWait&) = delete;
  ~CopyWait() { results_->ledger.unwatch(this); }

  // Until this object is destroyed, any thread may call `wake` when is_over() may have changed.
  void watch(std::function<void()> wake) { results_->ledger.watch(this, std::move(wake)); }
  // True: the stream has to decide again. So it has after a store failure, which may have rolled back the notes.
  bool is_over() const {
    return backlog_->last_done > last_done_ || backlog_->is_closed ||
           !results_->ledger.holds_followers();
  }

 private:
  const std::shared_ptr<PublishResults> results_;
  const CopyBacklogRef backlog_;
  const uint64_t last_done_;
};

}  // namespace pipit::js
