// Pauses: all reasons why the server does not read from one endpoint. Reading stops with the first reason, and resumes when
// the last one has ended.
//
// The caller of pause() also calls resume(). Stalls and waits for the disk end by a timer of this class.
// Used on the thread of its reactor.
#pragma once
#include <cstdint>

#include "transport/timer_heap.h"

namespace pipit {

class Reactor;

enum class Pause : uint8_t {
  login,          // an authenticator has not decided yet
  stall,          // a subscriber is far behind
  congestion,     // another reactor is behind with its mail, or memory is being freed
  disk,           // publishes to streams exceed what the disk takes
  rate,           // the client has used up its rate
  trace,          // many of its traces are not sent yet
  upload,         // it waits in the UploadQueue
  full_link,      // a leaf link or an in-process client has no room for its messages
  full_inbox,     // the latter, if the publisher is in-process too
  mqtt_session,   // the answer to its last packet waits for its session
  mqtt_store,     // many of its MQTT messages are not stored yet
  http_request,   // much input is queued behind an unanswered HTTP request
  leaf_interest,  // the interest of its account is not announced yet
  mqtt_retained,  // the retained messages for its last SUBSCRIBE are searched
  departed,       // it has left, and waits for Reactor::close_departed()
  stop,           // the streams of all reactors are about to refuse requests
};

class Pauses final : private net::Timer {
 public:
  class Reader {
   public:
    virtual void on_paused() = 0;
    // Reading may resume. The callee may pause again. It is not called after close().
    virtual void on_resumed() = 0;

   protected:
    ~Reader() = default;
  };

  // As in nats-server, the messages of one read stall their publisher for 10 ms at most. Otherwise all subscribers would wait
  // with one that is far behind.
  static constexpr int64_t kStallNs = 5'000'000;
  static constexpr uint8_t kStalls = 2;

  // `is_internal`: an endpoint of the server itself. It waits neither for the disk nor for links, because it would only queue
  // what it publishes, and acknowledgements are among that.
  Pauses(Reactor& reactor, Reader& reader, bool is_internal)
      : reactor_(reactor), reader_(reader), is_internal_(is_internal) {}
  ~Pauses() override;

  bool any() const { return reasons_ != 0; }
  bool has(Pause reason) const { return (reasons_ & bit(reason)) != 0; }
  bool has_other_than(Pause one, Pause other) const {
    return (reasons_ & ~(bit(one) | bit(other))) != 0;
  }
  // True during a pause that can leave a live peer's PONG unread for a long time.
  bool may_last_long() const {
    return has(Pause::rate) || has(Pause::full_link) || has(Pause::upload);
  }

  // May be called inside a delivery. A reason counts once, however often it is given.
  void pause(Pause reason);
  // Do not call it inside a delivery, because the reader may publish at once.
  void resume(Pause reason) { resume_all(bit(reason)); }

  // Pauses for kStallNs, unless it has stalled kStalls times since allow_stalls().
  void stall();
  // Resets the stall count to `taken`.
  void allow_stalls(uint8_t taken = 0) { stalls_taken_ = taken; }
  void never_stall() { stalls_taken_ = kStalls; }
  uint8_t stalls_taken() const { return stalls_taken_; }

  // Pauses until Reactor::disk_is_behind() is false.
  void wait_for_disk();

  // Pauses until each call has a matching link_has_room().
  void wait_for_link();
  void link_has_room();
  // Numbers the messages that had a subscriber. A link sees by a gap that some of them went elsewhere.
  void count_message() { ++messages_; }
  uint16_t message_number() const { return messages_; }

  // The endpoint is closing: ends the timer, and never resumes the reader.
  void close();

 private:
  static constexpr uint16_t bit(Pause reason) {
    return static_cast<uint16_t>(1U << static_cast<unsigned>(reason));
  }
  void resume_all(uint16_t reasons);
  void arm_timer();
  void on_timer(int64_t now_ns) override;

  uint32_t full_links_ = 0;  // first, so that it fills the padding of the timer
  Reactor& reactor_;
  Reader& reader_;
  uint16_t reasons_ = 0, messages_ = 0;
  uint8_t stalls_taken_ = 0;
  const bool is_internal_;
  bool is_closed_ = false;
};

}  // namespace pipit
