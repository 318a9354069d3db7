// SendWindow: the messages with QoS 1 and 2 that a client has not acknowledged, their packet ids, and the messages that wait
// until it has acknowledged enough of them.
//
// Messages of the session's queue have packet ids that follow from their sequences. So a message has the same id after a
// restart of the server, and a client that has received it with QoS 2 recognises it.
//
// An MQTT 3 client receives a message again if it has not acknowledged it within ack_wait, and has
// meanwhile acknowledged either a later message or none. A client on a slow link acknowledges in
// order, so resending would only slow it down. The window keeps copies for resending, and measures
// time in ticks. It also keeps copies of the messages that another member of a group gets if the client never acknowledges them.
//
// `releases` is always Session::releases(), whose packet ids are in use, too. No input or output; one thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "protocol/message.h"
#include "server/parts/mqtt/senders.h"
#include "server/parts/mqtt/sessions/session.h"

namespace pipit::mqtt {

// A view of an outgoing message. DueMessage is the owning form, and documents the other fields.
struct Sending {
  const proto::Message& message;
  const net::SlabRef& slab;
  uint8_t qos = 0;
  bool retain = false;
  std::span<const uint32_t> subscription_ids = {};
  uint64_t stream_seq = 0;
  uint16_t packet_id = 0;
  bool duplicate = false, is_state = false;
  bool is_imported = false;  // its subject is not in `slab`, and is valid only during the delivery
  Sender sender = kNoSender;
  bool is_fresh = false;  // the client was connected at its publish, and has not delayed it
  bool is_share = false;  // the queue had it for a shared subscription
  uint64_t copy_of_seq = 0;
  int64_t subscribed_ns = 0;
  std::string_view group = {};

  // True if the message, or the one of which it is a further copy, has the headers of a queue.
  bool is_from_queue() const { return stream_seq != 0 || copy_of_seq != 0; }
};

// Copies a message that cannot be sent yet.
DueMessage copy_to_keep(const Sending& sending);
// Copies a sent message, so that the session's next connection can resend it.
DueMessage copy_to_repeat(const Sending& sending, uint16_t packet_id);
Sending sending_of(const DueMessage& due);

class SendWindow {
 public:
  using Releases = std::span<const Release>;

  // Messages of the queue have the packet ids up to this one, and other messages have those above.
  static constexpr uint16_t kLastQueuedId = 32768;
  static uint16_t packet_id_of(uint64_t stream_seq) {
    return static_cast<uint16_t>(stream_seq % kLastQueuedId + 1);
  }

  // The client's limit. It applies from the next resize() on.
  void set_receive_maximum(uint16_t messages) { receive_maximum_ = messages; }
  // Applies the server's limits: for all messages, and for those with QoS 2. True if the window has grown.
  bool resize(uint32_t max_ack_pending, uint32_t max_qos2_pending = UINT32_MAX);
  // While the copies have this size, further messages wait.
  void set_max_copied_bytes(size_t bytes) { max_copied_bytes_ = bytes; }
  // How many messages may be unacknowledged.
  uint16_t size() const { return size_; }
  // The number of additional messages that fit, after the waiting ones.
  size_t room() const;

  // ---- Messages that wait.
  // If this returns false, the caller must keep() the message.
  bool may_send(const Sending& sending, Releases releases) const {
    return (waiting_ == nullptr || may_overtake(sending)) &&
           (sending.qos == 0 || has_room(sending.qos, queued_id_of(sending), releases));
  }
  void keep(DueMessage due);
  bool has_waiting() const { return waiting_ != nullptr; }
  bool has_waiting_states() const { return waiting_ != nullptr && waiting_->states > 0; }
  size_t waiting_bytes() const { return waiting_ == nullptr ? 0 : waiting_->bytes; }
  // True if a message waits, and the oldest one may be sent.
  bool may_pop(Releases releases) const {
    if (waiting_ == nullptr) return false;
    const DueMessage& next = waiting_->messages.front();
    return next.qos == 0 || has_room(next.qos, queued_id_of(next), releases);
  }
  // Removes the oldest one. Requires: has_waiting().
  DueMessage pop();
  // Frees all messages: those that wait, and the copies.
  void drop_messages();
  // The same, but returns those of shared subscriptions, except the ones that were sent with QoS 2.
  std::vector<DueMessage> take_shares();

  // ---- Messages in flight.
  // Allocates the packet id for the first transmission of a QoS 1 or 2 message.
  uint16_t next_packet_id(uint64_t stream_seq, Releases releases);
  // Begins at another packet id, because the client may remember ids of messages that a restart has lost.
  void skip_packet_ids(int64_t now_ns);
  void add(const InflightMessage& flight) {
    flights_.push_back(flight);
    qos2_flights_ += flight.qos == 2;
  }
  // Returns null for an unknown id. The result is valid until the next add() or remove().
  InflightMessage* find(uint16_t packet_id);
  const InflightMessage* find_queued(uint64_t stream_seq) const;
  // Call it when PUBACK or PUBCOMP arrives.
  std::optional<InflightMessage> remove(uint16_t packet_id);
  // Call it when PUBREC arrives. `flight` must come from find().
  void note_answer(InflightMessage& flight);
  bool has_flights() const { return !flights_.empty(); }

  // ---- Repeats.
  static constexpr uint8_t kTicksPerAckWait = 4;
  // Keeps a copy of the message of the latest add().
  void keep_copy(const Sending& sending);
  size_t copied_bytes() const { return copied_bytes_; }
  // True if the client has answered a later message, or none for ack_wait.
  bool is_missed(const InflightMessage& flight) const {
    return flight.is_passed || silent_ticks_ >= kTicksPerAckWait;
  }
  // `copy` is null if PUBREL has to be repeated. False ends the tick; the other flights are then due at the next one.
  using Repeat = std::function<bool(InflightMessage& flight, const DueMessage* copy)>;
  // Calls `repeat` for each flight that is due, the oldest first. Flights without a copy or a PUBREC are left out.
  void tick(const Repeat& repeat);

  // Call this when the connection ends. Moves into `session` the messages that the next connection
  // must send and that are not in the queue.
  void leave_to(Session& session);

 private:
  struct Waiting {
    std::deque<DueMessage> messages;
    std::unordered_map<Sender, size_t> of_senders;  // counts of messages
    size_t bytes = 0, states = 0;
  };

  bool may_overtake(const Sending& sending) const;
  // 0: the message is not from the queue. A message in a MovedRange keeps its former packet id.
  static uint16_t queued_id_of(const auto& message) {
    if (message.stream_seq == 0) return 0;
    return message.packet_id != 0 ? message.packet_id : packet_id_of(message.stream_seq);
  }
  bool has_room(uint8_t qos, uint16_t queued_id, Releases releases) const;
  bool is_in_use(uint16_t packet_id, Releases releases) const;

  std::vector<InflightMessage> flights_;  // the oldest first
  std::unique_ptr<Waiting> waiting_;      // null: nothing waits
  std::list<DueMessage> copies_;          // copies for resending, in the order of `flights_`
  size_t copied_bytes_ = 0, max_copied_bytes_ = SIZE_MAX;
  uint32_t qos2_flights_ = 0;
  uint16_t qos2_size_ = UINT16_MAX;
  uint8_t silent_ticks_ = 0;  // since the client's last answer
  uint16_t receive_maximum_ = UINT16_MAX;
  uint16_t size_ = 1;
  uint16_t last_packet_id_ = kLastQueuedId;
};

}  // namespace pipit::mqtt
