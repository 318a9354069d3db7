// RemoteLiveness: tells a mirror or source whether its request or its consumer is lost, or the link is only slow.
//
// Probes cover the link of this server. A slow link further away looks like silence, so each consumer that falls silent doubles the
// next one's time, until the copy has caught up.
//
// One thread at a time: that of Followers. Times are monotonic nanoseconds.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "jetstream/follow/remote_wire.h"

namespace pipit::js {

class RemoteLiveness {
 public:
  enum class Loss : uint8_t { none, link_down, link_replaced, silent, oversized };

  // `wire` outlives this.
  explicit RemoteLiveness(RemoteWire& wire) : wire_(wire) {}

  // A request on this subject was sent. Later probes take the same links.
  void on_request(std::string subject) { api_subject_ = std::move(subject); }
  bool is_reply_late(int64_t asked_ns, int64_t now_ns);
  // Call it before subscribing to `deliver_subject`.
  void on_opened(const std::string& deliver_subject, int64_t heartbeat_ns, int64_t asked_ns,
                 int64_t now_ns);
  // Checks the open consumer, at most twice a second.
  Loss check(int64_t now_ns);
  void on_caught_up() { doublings_ = 0; }

  // How long the origin has to keep a new consumer, until the subscription for it has crossed the link.
  int64_t inactive_threshold_ns() const;
  // The size of the last opened consumer's first delivery that exceeded max_payload. 0: none, or the limit now permits it.
  uint32_t oversized_bytes() const;
  // True if all links that led to that consumer have closed.
  bool was_link_closed() const;

 private:
  struct Watch;

  bool is_over(int64_t since_ns, int64_t span_ns, int64_t now_ns);

  RemoteWire& wire_;
  std::string api_subject_;
  std::shared_ptr<Watch> watch_;
  LinkDeadline deadline_;
  int64_t heartbeat_ns_ = 0, latency_ns_ = 0;
  int64_t check_at_ns_ = 0, heard_ns_ = 0;
  uint64_t deliveries_ = 0;
  int doublings_ = 0;
  bool was_down_ = false;
};

}  // namespace pipit::js
