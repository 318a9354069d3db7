// LinkDeadline: a timeout for a reply that crosses a leaf link. It does not count the time that the request and the reply
// spend in the link's queues, which can be minutes on a slow link.
//
// A probe is a round trip behind everything that is queued in both directions. The first probe proves that the peer has read the
// request, and starts the peer's time. The second proves that everything the peer has sent in that time has arrived. Other
// traffic only delays the probes, so it cannot hide a missing reply.
//
// One thread. Times are monotonic nanoseconds; the class reads no clock.
#pragma once
#include <cstdint>
#include <memory>

#include "protocol/peer_time.h"

namespace pipit {

// Expires when each probed link has answered or closed. It is expired from the start if there is no link.
using LinkProbe = std::weak_ptr<void>;

class LinkDeadline {
 public:
  // Call it periodically. The first probe is sent `quiet_ns` after wait.since_ns, and the peer then has wait.span_ns. A
  // wait.since_ns after that probe restarts the deadline. `send_probe` returns a LinkProbe.
  template <class SendProbe>
  bool is_over(const PeerTime& time, PeerWait wait, int64_t quiet_ns, int64_t now_ns,
               const SendProbe& send_probe) {
    if (wait.since_ns >= probed_ns_) {
      if (now_ns - wait.since_ns < quiet_ns) return false;
      probed_ns_ = reached_ns_ = now_ns;
      is_second_ = false;
      probe_ = send_probe();
    }
    if (!is_second_) {
      if (!probe_.expired()) reached_ns_ = now_ns;
      if (!time.is_over({reached_ns_, wait.span_ns}, now_ns)) return false;
      is_second_ = true;
      probe_ = send_probe();
    }
    return probe_.expired();
  }
  // When the first probe was sent. The timeout applies to all earlier requests.
  int64_t probed_ns() const { return probed_ns_; }

 private:
  LinkProbe probe_;
  int64_t probed_ns_ = INT64_MIN, reached_ns_ = 0;
  bool is_second_ = false;
};

}  // namespace pipit
