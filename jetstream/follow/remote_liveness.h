// RemoteLiveness: tells a mirror or source whether its request or its consumer is lost, or the link is only slow.
//
// Probes cover the link of this server. A slow link further away looks like silence, so each consumer that falls silent doubles the
// next one's time, until the copy has caught up.
//
// A missing permission or import drops messages without an error, so this class also finds out which kind never arrives.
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
  // What keeps failing to arrive. `requests`: their subject has no subscriber.
  enum class Blocked : uint8_t { nothing, requests, replies, deliveries, flow_replies };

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

  // A request for a consumer has found no subscriber. `is_outage`: a link that is down explains it.
  void on_no_responders(bool is_outage);
  // A request for a consumer has timed out, or has been answered.
  void on_no_reply();
  void on_reply();
  // Call it for each arrival that is read. `stalled_on`: the flow control reply that a heartbeat still asks for, or empty.
  void on_arrival(const std::string& stalled_on, int64_t now_ns);
  Blocked blocked() const { return blocked_; }
  const std::string& api_subject() const { return api_subject_; }

  // How long the origin has to keep a new consumer, until the subscription for it has crossed the link.
  int64_t inactive_threshold_ns() const;
  // The size of the last opened consumer's first delivery that exceeded max_payload. 0: none, or the limit now permits it.
  uint32_t oversized_bytes() const;
  // True if all links that led to that consumer have closed.
  bool was_link_closed() const;

 private:
  struct Watch;

  bool is_over(LinkDeadline& deadline, int64_t since_ns, int64_t span_ns, int64_t now_ns);
  int64_t reply_timeout_ns() const;
  void count_failure(Blocked kind, int limit);

  RemoteWire& wire_;
  std::string api_subject_;
  std::shared_ptr<Watch> watch_;
  LinkDeadline deadline_;
  int64_t heartbeat_ns_ = 0, latency_ns_ = 0;
  int64_t check_at_ns_ = 0, heard_ns_ = 0;
  uint64_t deliveries_ = 0;
  int doublings_ = 0;
  bool was_down_ = false;

  Blocked blocked_ = Blocked::nothing, failing_ = Blocked::nothing;
  int failures_ = 0;  // consecutive ones of the kind `failing_`
  uint64_t deliveries_at_open_ = 0;
  std::string stalled_on_;
  int64_t stalled_ns_ = 0;  // when a heartbeat first named stalled_on_
  LinkDeadline flow_deadline_;
};

}  // namespace pipit::js
