// LinkThrottle: decides which senders pause when a leaf link falls behind, and when a hub closes
// the link.
//
// The room of a link is the number of bytes that may wait for it. Consumers wait from half of the room on, and publishers
// from three quarters on. The last quarter is for two kinds of messages whose publishers go on:
//
//   - those of small publishers. Each may add a 64th of what is left of the quarter, so all wait before it is used up.
//   - at a hub, those of publishers that also send to others. If they use up the quarter, they wait for a
//     short grace period. A link that has not caught up by then is closed.
//
// Sent bytes are credited to these two kinds first, so paused publishers never cause a link to
// close.
// One thread. All sizes are bytes.
#pragma once
#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "protocol/peer_time.h"
#include "server/threads/mailbox.h"

namespace pipit {

class LinkThrottle {
 public:
  struct Message {
    Origin publisher;
    size_t bytes = 0;
    bool is_from_consumer = false;  // a local JetStream consumer sends it
    bool is_at_hub = false;       // the link leads to an edge, which may be closed for this message
    bool reaches_others = false;  // it has a subscriber besides this link
  };
  // The link accepts the message with every verdict.
  enum class Verdict : uint8_t {
    pass,
    stall,  // the publisher pauses for a moment, which is enough for an edge that is nearly as fast
    pause_consumer,
    pause_publisher,
    full,  // the publisher pauses, and the grace period begins
  };

  void set_room(size_t room) { room_ = room; }
  size_t room() const { return room_; }
  size_t consumer_limit() const { return room_ / 2; }
  size_t publisher_limit() const { return room_ / 4 * 3; }

  // Call it for each message that brings the `pending` bytes above consumer_limit().
  Verdict check(const Message& message, size_t pending);
  // The other side has taken `bytes`, and `pending` are left.
  void on_sent(size_t bytes, size_t pending);

  // Returns the nanoseconds that the link has to get back to publisher_limit(); call end_grace() if it does. The time
  // used is replenished slowly, so an edge that is always too slow cannot throttle other subscribers.
  int64_t begin_grace(int64_t now_ns);
  void end_grace(int64_t now_ns, const PeerTime& time = PeerTime::without_pauses());

 private:
  static constexpr int64_t kLongestGraceNs = 500'000'000;

  struct Publisher {
    // The publisher counts as shared until it has sent this many bytes to this link alone.
    size_t shared_for = 0;
    size_t added = 0;  // to the last quarter, in `period`
    uint32_t period = 0;
    uint16_t number = 0;  // identifies the publisher's latest message
  };

  // True if the publisher also sends to others.
  bool note_receivers(Publisher& publisher, bool is_new, const Message& message) const;

  int64_t grace_ns_ = kLongestGraceNs;  // what was left at grace_at_ns_
  int64_t grace_at_ns_ = 0;
  size_t room_ = 0;
  size_t unpaused_ = 0;  // what the last quarter holds of the two kinds
  uint32_t period_ = 0;  // rises whenever the link is back at publisher_limit()
  std::unordered_map<uint64_t, Publisher>
      publishers_;  // by cid, while it is above consumer_limit()
};

}  // namespace pipit
