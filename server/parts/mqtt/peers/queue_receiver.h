// QueueReceiver: writes the messages of a peer's queue to this server's queues, in their order, and confirms them after the commit.
//
// A message with QoS 2 must not be written twice. The peer's position in PeerQueues says which ones are stored. Until that
// position is on the disk, a handover keeps their copies, so that a start after a crash finds them by their ids.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/buffers/memory/ledger.h"
#include "server/parts/mqtt/peers/live_ids.h"
#include "server/parts/mqtt/peers/peer_protocol.h"
#include "server/parts/mqtt/peers/queue_frames.h"

namespace pipit::mqtt {

class QueueReceiver final : public PeerProtocol,
                            public std::enable_shared_from_this<QueueReceiver> {
 public:
  explicit QueueReceiver(std::shared_ptr<const PeerLink> link);

  // PeerProtocol
  void on_change() override { advance(); }
  void receive(PeerFrame& frame) override;
  void on_close() override;

 private:
  struct Arrived {
    HeldMessage held;  // with the headers for $MQTT_msgs
    std::string id;    // empty for QoS 1
    QueuePosition position = {};
    QueuePosition before = {};  // of the previous message of its batch; 0: there is none
    LiveIds::Key live_id = {};
    bool is_in_doubt = false, is_done = false;
  };
  // The messages of one or more frames.
  struct Batch {
    std::vector<Arrived> messages;
    QueuePosition last;  // of its last message; 0: it had none
    size_t frames = 0, bytes = 0;
    bool has_qos2 = false;
  };

  void take(const PeerFrame& frame);
  Arrived copy_of(const proto::Message& message, QueuePosition position, uint64_t left_ms) const;
  void advance();
  void skip_live();
  void skip_stored();
  void write_in_turn();
  void write();
  void finish_write(size_t count);
  void retry_soon();
  void remove_stored();
  void confirm();
  // Saves the position first, if it has passed messages with QoS 2.
  void end_handover();
  std::string position_key() const;

  const std::shared_ptr<const PeerLink> link_;
  const Via via_;
  std::deque<Batch> waiting_;
  std::optional<Batch> current_;  // is being written
  size_t at_once_ = 0;            // the number of its messages in the next write
  uint64_t handover_ = 0;         // 0: there is none
  uint64_t doubt_through_ = 0;    // earlier links may have brought the messages up to this sequence
  size_t bytes_ = 0;              // of all batches
  MemoryCharge charge_;
  bool owes_position_ = false, is_position_unsaved_ = false, is_closed_ = false;
};

}  // namespace pipit::mqtt
