// PauseWatch logs a warning when one slow receiver has paused an in-process publisher for a second. It changes no pause.
//
// Most pauses last a few milliseconds, so it adds them up for each receiver. In between, the sum shrinks by a tenth of the
// time that passes. A receiver is named again only after its sum was back at zero.
//
// Used on the publisher's reactor, also inside a delivery.
#pragma once
#include <atomic>
#include <cstdint>
#include <vector>

#include "server/threads/mailbox.h"
#include "transport/timer_heap.h"

namespace pipit {

class Endpoint;

class PauseWatch final : private net::Timer {
 public:
  // Both arguments outlive it. Nothing is logged about the server's own clients.
  PauseWatch(Endpoint& publisher, const std::atomic<bool>& is_of_program)
      : publisher_(publisher), is_of_program_(is_of_program) {}
  ~PauseWatch() override;

  // For Pause::stall, which has one cause at a time.
  void begin_stall(const Origin& receiver);
  void end_stall();
  // For Endpoint::wait_for_link() and link_has_room().
  void begin_wait(const Origin& receiver);
  void end_wait(const Origin& receiver);

 private:
  struct Receiver {
    Origin origin;
    int64_t updated_ns = 0, paused_ns = 0;
    uint32_t waits = 0;
    bool stalls = false, is_reported = false;

    bool pauses() const { return stalls || waits > 0; }
  };

  // Returns the updated entry of `origin`, which it adds if necessary.
  Receiver& entry_of(Origin origin);
  // Call this before `waits` or `stalls` changes.
  void update(Receiver& receiver);
  void report(const Origin& receiver) const;
  void on_timer(int64_t now_ns) override;

  Endpoint& publisher_;
  const std::atomic<bool>& is_of_program_;
  std::vector<Receiver> receivers_;  // the timer runs while any of them pauses the publisher
};

}  // namespace pipit
