// Reconnector: makes the attempts of a client to reach a server, one at a time, each on a thread that may block.
// Home thread only.
#pragma once
#include <atomic>
#include <cstdint>
#include <optional>
#include <thread>

#include "pipit/connect.h"
#include "server/client/remote/client_login.h"
#include "transport/loop.h"
#include "transport/timer_heap.h"

namespace pipit {

class Reconnector final : private net::Timer {
 public:
  // The three arguments must outlive this object.
  Reconnector(net::Loop& loop, net::TimerHeap& timers, const ConnectOptions& options)
      : loop_(loop), timers_(timers), options_(options) {}
  // Cancels the attempt, and waits for its thread.
  ~Reconnector() override;

  // Starts an attempt after the pause; take the previous result first. The loop wakes when the
  // attempt ends.
  void dial_after(int64_t pause_ns, LeafUrl url);
  // Takes the result of the attempt. Returns nullopt while there is none.
  std::optional<Result<Greeted>> take_result();
  // The login after the last attempt has failed, so the next attempt prefers the host's other addresses.
  void skip_address() { dialer_.skip_address(); }

 private:
  void on_timer(int64_t now_ns) override;
  void finish(Result<Greeted> result);  // [any thread]

  net::Loop& loop_;
  net::TimerHeap& timers_;
  const ConnectOptions& options_;
  Dialer dialer_;
  LeafUrl url_;
  std::thread thread_;
  std::optional<Result<Greeted>> result_;  // belongs to the dialing thread until over_ is set
  std::atomic<bool> over_{false};
};

}  // namespace pipit
