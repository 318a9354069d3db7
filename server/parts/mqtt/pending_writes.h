// PendingWrites: one client's messages that are being stored, and the replies that wait for them.
//
// PUBACK packets are sent in the order of their PUBLISH packets, however long each write takes. All
// clients share one JsApiClient, which is never paused, so this class pauses its own client while
// too many of its messages are unstored.
//
// Used on the thread of the device's reactor, and not inside a delivery, except for count_stored().
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/message.h"
#include "server/parts/mqtt/device.h"
#include "server/parts/mqtt/senders.h"
#include "server/parts/mqtt/sessions/session.h"

namespace pipit::mqtt {

struct StoredPublish;

// A message that a client publishes.
struct Publication {
  const proto::Message& message;
  const net::SlabRef& slab;
  uint8_t qos = 0;
  bool retain = false, is_will = false;
  // Set by Device::route():
  bool is_refused = false;
  bool is_retained = false;  // the message has changed a retained value
  std::string mapped = {};   // its subject, if a mapping has changed it and it may be stored
  // The stream that routing has skipped, and that is owed a copy; empty: none.
  std::string acking_stream = {};

  std::string_view subject() const { return mapped.empty() ? message.subject : mapped; }
};

proto::mqtt::Reason reason_of_write(const Result<void>& result);

class PendingWrites {
 public:
  // A message counts one unit, and one more for each 1/kMaxUnits of the bytes that may wait.
  static constexpr uint32_t kMaxUnits = 1024;

  explicit PendingWrites(Device& device) : device_(device) {}

  // Call it before each message is routed. It registers the client as a sender once.
  void begin_sender() {
    if (sender_ == kNoSender) add_sender();
  }
  // Sets `acking_stream` for the subject that the message has now. Returns what its routing has to skip.
  proto::Skips choose_stream(Publication& publication) const;
  // Call it after the last message of the connection, which may be its will.
  void retire_sender();

  // Stores what has to be stored of a routed message with QoS 0 or 1, and then sends PUBACK if it has QoS 1.
  // MQTT 3 has no negative PUBACK: if the write keeps failing, the client is disconnected, so that it resends the message.
  void store(const Publication& routed, std::vector<Share>&& shares, uint16_t packet_id);
  // The write for a routed message, which the caller passes to Records::store(). Null: nothing of the message is to be stored,
  // and no PUBACK is due before its own.
  std::shared_ptr<StoredPublish> to_store(const Publication& routed, std::vector<Share> shares);

  // Returns true if `answer` was sent. Otherwise it waits for earlier PUBACK packets, and reading
  // pauses until it is sent. Without `has_to_follow`, it may overtake PUBACK packets that wait for
  // a full store or stream.
  bool send_after_pubacks(const std::string& answer, bool has_to_follow = false);
  bool owes_puback() const { return unanswered() != nullptr; }

  // Counts a write that the caller makes itself. Returns the units to pass to count_stored().
  uint32_t count_unstored(const proto::Message& message);
  // Logs the error of a failed write.
  void count_stored(uint32_t units, const Result<void>& result);

 private:
  void add_sender();
  void disconnect_at(int64_t due_ns);
  // The latest message with QoS 1, if its PUBACK is still due.
  std::shared_ptr<StoredPublish> unanswered() const;
  bool is_retrying() const;
  void answer_if_retrying(const std::shared_ptr<std::string>& answer);
  void send_delayed(std::string& answer);

  Device& device_;
  std::weak_ptr<StoredPublish> last_stored_;  // the latest QoS 1 write, while writes are pending
  Sender sender_ = kNoSender;                 // assigned at the first publish
  uint32_t units_ = 0;                        // total of the pending writes
  bool will_disconnect_ = false;
  bool retries_stream_ = false;  // a user's stream has refused one of the pending writes
};

}  // namespace pipit::mqtt
