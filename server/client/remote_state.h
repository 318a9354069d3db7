// RemoteState: the state that a socket client's ClientLink shares with its home thread, besides the CallQueue.
//
// Other threads write their publishes here as the text that goes on the wire, so the home does no work for each
// message. Each command in the CallQueue notes published(), and the home takes the text up to there before it runs the
// command. So the calls of a thread keep their order.
#pragma once
#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>

#include "pipit/client.h"
#include "server/client/wire_text.h"
#include "transport/slab.h"

namespace pipit {

class RemoteState {
 public:
  // As in ConnectOptions.
  RemoteState(size_t max_pending, size_t reconnect_buffer);
  RemoteState(const RemoteState&) = delete;
  RemoteState& operator=(const RemoteState&) = delete;
  ~RemoteState();

  // [any thread] Whether a message of `size` bytes may be sent or kept. `queued`: bytes of commands. Threads that ask at
  // the same time may each pass the limit by one message.
  bool has_room(size_t size, bool may_wait, uint64_t queued = 0) const {
    const uint64_t gone = gone_.load(std::memory_order_acquire);  // first: it was published before
    const uint64_t unsent = published() - gone + queued;
    if (!is_connected()) return unsent + std::max<size_t>(size, 1) <= reconnect_buffer_;
    return unsent == 0 || unsent + size <= (may_wait ? send_ahead_ : max_pending_);
  }
  // [any thread] The error for a call that finds the send buffer full.
  Error full_error(const char* where) const;
  // [any thread] Copies the message, and frees `out.owned`.
  void publish(const Outgoing& out);
  // [any thread] The bytes of all publish() so far.
  uint64_t published() const { return published_.load(std::memory_order_acquire); }

  // [home] Moves the published bytes up to position `until` to `out`. Returns false if there were none.
  bool take(uint64_t until, WireText& out);
  // [home] Call this whenever the home thread's send buffer `out` has changed.
  void count_unsent(const WireText& out) {
    gone_.store(taken_ - out.publish_bytes(), std::memory_order_release);
  }
  // [home] Other threads use it only as a SlabSource.
  net::SlabPool& slabs() { return slabs_; }

  bool is_connected() const { return connected_.load(std::memory_order_relaxed); }  // [any thread]
  ClientStatus status() const;                                                      // [any thread]
  void set_status(const ClientStatus& status);                                      // [home]

  // Runs `body` on the home thread, which is started here. Errc::io: the system has no thread left.
  Result<void> start_home(std::function<void()> body);
  // [any other thread] Joins the home thread.
  void join_home();

 private:
  const size_t max_pending_, send_ahead_, reconnect_buffer_;
  net::SlabPool slabs_;
  std::atomic<bool> connected_{false};
  // The unsent bytes are published_ minus gone_, modulo 2^64, because the home thread also publishes.
  std::atomic<uint64_t> published_{0}, gone_{0};
  uint64_t taken_ = 0;  // the part of published_ that the home thread has taken

  std::mutex text_mutex_;
  WireText text_{slabs_};
  mutable std::mutex status_mutex_;
  ClientStatus status_;
  std::mutex thread_mutex_;  // the home thread never locks it
  std::thread home_;
};

}  // namespace pipit
