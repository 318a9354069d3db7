// QueueOrder: applies a MessageOrder to a connection. It sends the live messages that the order releases, and finds out when
// the session's queue has sent all that it had at some position. Such a check has three steps:
//
//   1. A round through all reactors, after which the queue has the copies of all messages that were seen live.
//   2. A look at the latest sequence of all queues. The check ends when a message with that or a later one arrives,
//   3. or when the queue answers that it has nothing more to send.
//
// It exists only while the queue has had messages lately. Used on the thread of the device's reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "server/parts/mqtt/device.h"
#include "server/parts/mqtt/message_order.h"
#include "server/parts/mqtt/send_window.h"

namespace pipit::mqtt {

class QueueOrder {
 public:
  // The state of the session's queue.
  struct Progress {
    const std::string& consumer;
    uint64_t last_seq = 0;    // the last sequence that the queue has sent
    bool is_missing = false;  // it will send nothing
    bool is_open = false;     // false, too, while it opens
    bool is_in_memory = false;
    bool has_request = false;  // it was asked for messages, and has not sent all of them
  };
  struct Queue {
    std::function<Progress()> progress;
    // Asks for a call of advance() at the end of the turn.
    std::function<void()> wake;
    // Destroys this QueueOrder, which is empty and has no callback pending.
    std::function<void()> discard;
  };

  QueueOrder(Device& device, Queue queue) : device_(device), queue_(std::move(queue)) {}

  MessageOrder& messages() { return messages_; }
  // Returns true if this live or retained message must wait for queued ones; it is then copied.
  bool hold(const Sending& sending);
  // Sends messages that messages() has released. May be called inside a delivery.
  void send(const MessageOrder::Released& released);
  // Begins and ends checks. Call it outside of deliveries, when the Progress has changed.
  void advance();

 private:
  enum class Check : uint8_t { none, begins, waits };

  void on_timer();
  void begin_check();
  void ask_if_drained(const Progress& queue);
  void end_check();

  Device& device_;
  const Queue queue_;
  MessageOrder messages_;
  uint64_t until_position_ = 0, until_seq_ = 0;  // of the check
  uint64_t asked_at_seq_ = 0;                    // Progress::last_seq at the latest question
  Check check_ = Check::none;
  bool is_asking_ = false, was_refused_ = false;  // see ask_if_drained()
  bool asks_later_ = false;                       // a timer will repeat the question
  bool has_timer_ = false;                        // for on_timer()
};

}  // namespace pipit::mqtt
