// DeliveryState: a consumer's progress: the delivered messages, the unacknowledged ("pending")
// ones, and those to redeliver. It is a state machine without I/O. Its owner supplies the time and
// the events, and reads and sends the messages.
//
// It records events as changes, so that the store need not write the whole state each time:
// apply(take_changes()) makes an earlier copy equal to this one. Times are Instants internally, and
// dates in changes, encoded states and Values. One thread.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/config/consumer_config.h"
#include "jetstream/consumer/delivery_counts.h"
#include "jetstream/consumer/given_up.h"
#include "jetstream/consumer/lazy.h"
#include "jetstream/runtime/clock_offset.h"
#include "protocol/instant.h"
#include "protocol/peer_time.h"

namespace pipit::js {

// A delivery's consumer sequence, and its message's stream sequence.
struct SequencePair {
  uint64_t consumer = 0, stream = 0;
  bool operator==(const SequencePair&) const = default;
};

class DeliveryState {
 public:
  struct Pending {
    uint64_t consumer_seq = 0;  // of its first delivery
    Instant at;                 // the start of its ack timeout; none: it is due
    uint64_t queued = 0;        // its position in the redelivery queue; 0: not queued
    bool is_parked = false;     // see park()
    bool is_replay = false;     // see deliver_replay()
    bool is_delayed = false;    // it waits for the delay of a nak(), not for its client; not stored
    uint32_t stamp = 0;         // see set_stamp(); 0: unknown
    bool operator==(const Pending& other) const {
      return consumer_seq == other.consumer_seq && at == other.at && queued == other.queued &&
             is_parked == other.is_parked && is_replay == other.is_replay;
    }
  };
  using PendingMap = std::map<uint64_t, Pending>;  // by stream sequence
  // A view of a PendingMap that may not exist. Valid until the state changes.
  class PendingView {
   public:
    explicit PendingView(const PendingMap* map) : map_(map) {}
    size_t size() const { return map_ ? map_->size() : 0; }
    bool empty() const { return size() == 0; }
    PendingMap::const_iterator begin() const { return map_ ? map_->begin() : end(); }
    PendingMap::const_iterator end() const {
      return map_ ? map_->end() : PendingMap::const_iterator();
    }
    PendingMap::const_iterator find(uint64_t seq) const { return map_ ? map_->find(seq) : end(); }
    PendingMap::const_iterator lower_bound(uint64_t seq) const {
      return map_ ? map_->lower_bound(seq) : end();
    }

   private:
    const PendingMap* map_;
  };
  // A message that has reached max_deliver without an acknowledgement.
  struct Exceeded {
    uint64_t stream_seq = 0, deliveries = 0;
  };

  // A message that has stopped being pending.
  struct Ended {
    uint64_t seq = 0, deliveries = 0;
    Instant at;  // as in Pending; none: it was queued or parked
  };

  // `policy` cannot change. Delivers from `first_seq` on.
  DeliveryState(AckPolicy policy, uint64_t first_seq);

  // Sets the clock that converts times; it must outlive this. Before the call, the state holds only dates,
  // and must not be given an Instant. `ahead_ns`: how far ahead the clock was that produced those dates.
  void use_clock(const ClockOffset& clock, int64_t ahead_ns = 0);

  const SequencePair& delivered() const { return delivered_; }
  // After an out-of-order delivery, this floor lags until nothing is pending.
  const SequencePair& ack_floor() const { return floor_; }
  // Use it only for reports, because it may scan all pending messages. If `undelivered` is not 0,
  // the floor stays below it.
  SequencePair exact_floor(uint64_t undelivered = 0) const;
  // The unacknowledged messages, by stream sequence.
  PendingView pending() const { return PendingView(open_ ? &open_->pending : nullptr); }
  // The number of messages that were redelivered, or have reached max_deliver.
  uint64_t redelivered() const { return repeats_ ? repeats_->counts.size() + given_up() : 0; }
  // The first of these messages from `seq` on; 0: there is none.
  uint64_t next_counted(uint64_t seq) const;
  // The number of messages that exceed() has dropped, and their first run from `seq` on.
  uint64_t given_up() const { return repeats_ ? repeats_->given_up.size() : 0; }
  std::optional<GivenUpMessages::Run> next_given_up(uint64_t seq) const {
    return repeats_ ? repeats_->given_up.next(seq) : std::nullopt;
  }
  uint64_t given_up_after(uint64_t times) const {
    return repeats_ ? repeats_->given_up.count_of(times) : 0;
  }
  // How often a message was delivered; 0: its only delivery was returned by give_back().
  uint64_t deliveries(uint64_t seq) const;
  // How long after Pending::at a message is due again: ack_wait, or the backoff of its latest delivery.
  int64_t wait_of(const ConsumerRules& config, uint64_t seq) const;
  // When the wait of a pending message ends.
  Instant due_at(const ConsumerRules& config, uint64_t seq, const Pending& pending,
                 const PeerTime& time = PeerTime::without_pauses()) const;
  static int64_t wait_after(const ConsumerRules& config, uint64_t deliveries);

  // The sequence at which a reset restarted delivery, or 0. Earlier messages were skipped, not
  // acknowledged.
  uint64_t begins_at() const { return begins_at_; }

  // True if the stream must keep this matching message. That includes one that has reached
  // max_deliver, because another consumer may want it.
  bool needs(uint64_t seq) const;

  // Records a first delivery, and returns its consumer sequence. `seq` is after delivered().stream,
  // unless the message was skipped earlier.
  uint64_t deliver(uint64_t seq, Instant now);
  // The same for a job that was read from its dead letter. It moves neither delivered().stream nor the floor, and stays
  // pending when the stream loses messages. That mark is not encoded: mark_replay() restores it.
  void deliver_replay(uint64_t seq, Instant now);
  void mark_replay(uint64_t seq);
  // Remembers the timestamp in the ack subject of a pending message, so that checking it needs no read. It is not stored.
  // The stamp has only as many bits as fit into the padding of Pending.
  void set_stamp(uint64_t seq, int64_t ts_ns);
  static uint32_t stamp_of(int64_t ts_ns) { return static_cast<uint32_t>(ts_ns ^ (ts_ns >> 32)); }

  // Returns the next message to redeliver, or nullopt if none is due.
  std::optional<uint64_t> next_again() const;
  size_t to_deliver_again() const { return repeats_ ? repeats_->queue.size() : 0; }
  // Records the redelivery of next_again(), and returns its new consumer sequence.
  uint64_t deliver_again(uint64_t seq, Instant now);

  // This and the next functions record a client's reply, and return false if the message was not
  // pending. `consumer_seq` comes from the ack subject; only the policy `all` uses it.
  bool ack(uint64_t seq, uint64_t consumer_seq);
  // Queues the message for immediate redelivery.
  bool nak(uint64_t seq);
  // The message is due for expire() after `delay_ns`, whatever its backoff is. After its last permitted delivery it is
  // due at once, so that it does not count towards max_ack_pending for a delivery that never comes.
  bool nak(uint64_t seq, int64_t delay_ns, const ConsumerRules& config, Instant now);
  // The client has returned this message unseen: it is delivered again at once, and the latest delivery
  // does not count. encode() contains the corrected count, take_changes() does not.
  bool give_back(uint64_t seq);
  bool progress(uint64_t seq, Instant now);
  // The stream has removed the message. Returns false if it was not pending.
  bool removed(uint64_t seq);
  // The stream has removed all messages before `seq`.
  void removed_below(uint64_t seq);
  // The stream has no message at these sequences: forgets how often they were delivered, except for those that
  // still wait for an acknowledgement. take_changes() does not contain this, because a restored state is compared
  // with the stream again.
  void forget(store::SequenceRange gone);
  // How many messages were forgotten since encode() was written last, as reported by is_written().
  uint64_t forgotten() const { return repeats_ ? repeats_->forgotten : 0; }
  void is_written();
  // A purge has removed all messages before `seq`, so delivery continues there at the earliest.
  void purged_below(uint64_t seq);

  // Queues the messages whose ack timeout has passed, and parks those that have reached
  // max_deliver. It checks a few thousand messages per call. Returns the time for the next call, or
  // none if no timeout is running.
  Instant expire(const ConsumerRules& config, Instant now, std::vector<Exceeded>& exceeded,
                 const PeerTime& time = PeerTime::without_pauses());
  // Makes expire() check all messages again, after a configuration change.
  void look_anew();
  // Parks a message that is due for redelivery, if it has reached max_deliver.
  std::optional<Exceeded> give_up(const ConsumerRules& config, uint64_t seq);
  // A parked message stays pending, but is never due and ignores NAKs. This mark is not stored.
  void park(uint64_t seq, bool is_parked = true);
  bool is_parked(uint64_t seq) const;
  // Moves the message from the pending to the given-up messages, so that the stream keeps it.
  void exceed(uint64_t seq);
  // Makes all pending messages due now, for a new deliver subject.
  void expire_all();

  // From now on take_ended() returns the messages that have stopped being pending. Call it before take_changes().
  void track_ended() { tracks_ended_ = true; }
  std::vector<Ended> take_ended() {
    return open_ ? std::exchange(open_->ended, {}) : std::vector<Ended>();
  }

  // Restarts at `seq`. take_changes() does not include this.
  void reset(uint64_t seq);
  // Forgets the messages after `last_seq`, which the stream has lost to damage.
  void roll_back(uint64_t last_seq);

  // The heap memory in use.
  size_t memory_bytes() const;
  // The memory charged for an unacknowledged message. It includes a redelivery, which cannot be
  // refused.
  static constexpr size_t kBytesOfPending = 144;

  bool has_changed() const { return has_told_ || (open_ && !open_->changes.empty()); }
  std::string take_changes();
  // Return the encoded whole state, and an estimate of its size.
  std::string encode() const;
  size_t encoded_bytes() const;
  // decode() replaces the state, and apply() adds changes. Both return false for invalid input;
  // decode() then changes nothing, and apply() keeps the changes before the error. apply() requires
  // !has_changed(), and keeps memory for its next call until take_changes().
  bool decode(std::string_view text);
  bool apply(std::string_view changes);

  // The whole state as plain values, for backups, including those of other servers.
  struct Values {
    struct Delivered {
      uint64_t consumer_seq = 0;
      int64_t at_ns = 0;  // the date of Pending::at
    };
    SequencePair delivered, ack_floor;
    std::map<uint64_t, Delivered> pending;
    std::map<uint64_t, uint64_t> redelivered;  // deliveries beyond the first
  };
  Values values() const;
  // Replaces the state. Ignores entries beyond `values.delivered`.
  void set_values(const Values& values);
  // Returns a copy that nats-server could represent: it has no replays. If `undelivered` is not 0,
  // it is rewound to exact_floor(undelivered).
  DeliveryState plain(uint64_t undelivered) const;

 private:
  // Allocated only while messages are pending, or changes wait for take_changes().
  struct Open {
    PendingMap pending;
    std::string changes;
    std::vector<Ended> ended;
    bool is_unordered =
        false;  // pending messages were not first delivered in the order of the stream
  };
  // Allocated only while redeliveries are queued or counted, or while expire() is in a pass.
  struct Repeats {
    DeliveryCounts counts;  // redeliveries of pending messages
    GivenUpMessages given_up;
    std::set<uint64_t> unseen;  // pending messages whose first delivery was returned unseen
    std::map<uint64_t, uint64_t> queue;  // the stream sequences to redeliver, by position
    uint64_t last_place = 0;
    uint64_t forgotten = 0;
    // expire() continues at the sequence `looked_to` (0: at the first), and `due` is the earliest time that it has
    // found, if any. `look_again`: the time of an earlier message has changed, so another pass has to follow.
    uint64_t looked_to = 0;
    Instant due;
    bool look_again = false;

    bool is_unused() const {
      return counts.empty() && given_up.empty() && unseen.empty() && queue.empty() &&
             forgotten == 0 && looked_to == 0;
    }
    uint64_t erase(store::SequenceRange range) {
      return counts.erase(range) + given_up.erase(range);
    }
  };

  // Returns nullopt if the message is not pending.
  std::optional<PendingMap::iterator> find(uint64_t seq);
  void drop_changes();
  void note(char what, uint64_t seq, Instant at = {});
  void has_new_time(uint64_t seq);
  void set_time(uint64_t seq, Pending& pending, Instant at);
  void enqueue(uint64_t seq, Pending& pending);
  void dequeue(Pending& pending);
  void erase(PendingMap::iterator found);
  void move_floor(uint64_t consumer_seq, uint64_t seq);
  void ack_through(uint64_t seq, uint64_t consumer_seq);
  void restore_counts(GivenUpMessages::Run run);
  // Calls `visit` with the runs of both kinds of counts, in the order of their sequences.
  template <class Visit>
  void visit_counts(const Visit& visit) const;
  // The pending messages before `seq`, without replays.
  std::vector<uint64_t> pending_below(uint64_t seq) const;
  bool is_last_delivery(const ConsumerRules& config, uint64_t seq) const;

  static constexpr ClockOffset kNoClock{};

  const ClockOffset* clock_ = &kNoClock;
  SequencePair delivered_, floor_;
  uint64_t begins_at_ = 0;
  Lazy<Open> open_;
  Lazy<Repeats> repeats_;
  AckPolicy policy_;
  bool tracks_ended_ = false;
  bool is_applying_ = false;  // apply() runs, and its changes are stored already
  bool has_told_ = false;     // with the ack policy `none`: the position has changed
};

}  // namespace pipit::js
