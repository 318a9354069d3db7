// CopyWait: decides when a front-end server's copy has each subject that the hub had at some moment, and still has.
//
// Reaching the hub's last sequence of that moment is not enough: the copy skips a message that the hub replaces meanwhile, and
// has the replacement only once it has caught up. One thread at a time.
#pragma once
#include <cstdint>

#include "jetstream/setup/stream_setup.h"
#include "server/broker/broker.h"

namespace pipit::history {

class CopyWait {
 public:
  // `since_ns`: the monotonic time of that moment.
  explicit CopyWait(int64_t since_ns) : valid_for_ns_(since_ns) {}

  // Also true while the hub cannot be asked. It schedules requests to the hub, and has no callback, so callers poll.
  bool is_over(const Broker& broker, const Account& account, const js::StreamSetup& copy);
  // Once the wait is over, it is also over for each moment up to this one.
  int64_t valid_for_ns() const { return valid_for_ns_; }

 private:
  int64_t valid_for_ns_;
  uint64_t target_seq_ = UINT64_MAX;  // until the hub has answered
};

}  // namespace pipit::history
