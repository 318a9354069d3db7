// PullQueue: a consumer's waiting pull requests, which receive messages round-robin. A request also
// ends if it expires, if its client is gone, or if the next message exceeds its byte limit.
//
// It sends statuses and checks for subscribers through the caller's Wire. One thread.
#pragma once
#include <algorithm>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/consumer/delivery_state.h"
#include "jetstream/consumer/lazy.h"
#include "jetstream/store/store.h"
#include "protocol/instant.h"
#include "protocol/jetstream/pull_request.h"

namespace pipit::js {

class PullQueue {
 public:
  // The status for a request whose user has lost the permission.
  static constexpr std::string_view kRevoked = "403 Permissions Violation";

  class Wire {
   public:
    virtual ~Wire() = default;
    virtual void send_status(std::string_view subject, std::string_view headers) = 0;
    virtual bool is_heard(std::string_view inbox, bool is_literal) = 0;
    // True: a request with this reply subject gets no message now, and keeps its place.
    virtual bool is_backed_up(std::string_view) { return false; }
    // True: a request with this permit gets no more messages.
    virtual bool is_revoked(std::string_view) { return false; }
  };
  // The request that gets a message. Views are valid until the next call.
  struct Taker {
    std::string_view reply;
    int64_t messages_left = 0, bytes_left = 0;
    std::string_view group;         // as the request named it
    bool is_pinned_now = false;     // its client now has the id Turn::new_pin
    bool literal_inbox = false;     // as in HostMessage
    std::string_view permit = {};   // as in add()
    Instant* repeats_at = nullptr;  // the caller may set it to delay repeated messages
    // The request has ended with this message, though it would have taken more bytes.
    bool ends_early() const { return messages_left <= 0 && bytes_left > 0; }
  };
  // The inputs for choosing a request, for consumers with priority groups.
  struct Turn {
    PriorityPolicy policy = PriorityPolicy::none;
    uint64_t pending = 0, ack_pending = 0;  // undelivered (including this one); unacknowledged
    std::string_view pinned;                // the id of the pinned client; empty: none
    std::string_view new_pin = {};          // the id for the client that gets pinned
    bool may_repeat = false;                // the client may have got the message before
  };
  // The time for the next sweep(), if one is needed, and the number of requested messages.
  struct Swept {
    Instant next_at;
    uint64_t wanted = 0;
  };

  bool empty() const { return waiting_.empty(); }
  size_t size() const { return waiting_.size(); }
  // Returns the number of requested messages, up to `most`.
  uint64_t wanted(uint64_t most) const;
  bool has_no_wait() const { return std::ranges::any_of(waiting_, &Waiting::no_wait); }
  // True if every request has to wait for its client.
  bool is_backed_up(Wire& wire) const;
  // True if the next sweep() ends an expired request or sends a heartbeat.
  bool is_due(Instant now) const;
  // Returns up to `most` reply subjects, of the waiting requests and of the last completed one.
  std::vector<std::string> readers(size_t most) const;
  // The time of the latest request, delivery, or end of a request.
  Instant active_at() const { return active_at_; }
  void is_active(Instant now) { active_at_ = now; }

  // `stream_end`: the stream's last sequence when the request came. A request with no_wait gets the messages up to
  // there, also those that were not committed yet. `permit`: the text of its proto::Permit; empty: it has none.
  void add(std::string_view reply, const PullRequest& request, Instant now, uint64_t stream_end = 0,
           std::string_view permit = {}, bool literal_inbox = false);
  // Chooses the request for a message of `bytes`. Returns nullopt if no request accepts it.
  std::optional<Taker> take(uint64_t bytes, Instant now, Wire& wire, const Turn& turn);
  std::optional<Taker> take(uint64_t bytes, Instant now, Wire& wire);
  // Ends expired requests, and sends the heartbeats that are due, with the position `delivered`. `at_end`: up to the
  // sequence `looked_through` there is no message to deliver now, so requests with no_wait end if the stream was no
  // longer than that when they came.
  Swept sweep(bool at_end, Instant now, const SequencePair& delivered, Wire& wire,
              uint64_t looked_through = 0);
  // Ends all requests with `status`.
  void clear(std::string_view status, Wire& wire);
  // Ends all requests with the shutdown status, which states their undelivered messages and bytes.
  void server_stops(Wire& wire);

 private:
  // A request's priority group fields; see PullRequest.
  struct Member {
    std::string group, pin_id;
    int64_t min_pending = 0, min_ack_pending = 0;
  };
  struct Waiting {
    std::string reply;
    int64_t messages_left = 0, bytes_left = 0;  // bytes_left 0: no limit
    Instant expires_at;                         // none: never
    int64_t heartbeat_ns = 0;
    Instant beats_at;
    Instant repeats_at;       // as in Taker
    uint64_t stream_end = 0;  // as in add()
    Lazy<Member> member;
    Lazy<std::string> permit;
    int32_t priority = 0;  // as in PullRequest
    bool no_wait = false, got_some = false, literal_inbox = false;
  };
  using Waits = std::list<Waiting>;

  enum class Claim : uint8_t { takes, waits, mistaken };
  static Claim claim(const Waiting& waiting, const Turn& turn);
  void line_up(Waits& from, Waits::iterator waiting);
  void time_out(const Waiting& waiting, Wire& wire);

  Waits waiting_;
  Waits served_;  // only the last completed request
  Instant active_at_;
};

// "100 Idle Heartbeat"; `stalled` is the flow control request that was not answered yet, if any.
std::string heartbeat_headers(const SequencePair& delivered, std::string_view stalled = {});

}  // namespace pipit::js
