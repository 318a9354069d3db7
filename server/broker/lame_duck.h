// LameDuck sends INFO with `ldm` on one reactor's connections, and after the grace period closes its clients in random order.
// It does not close in-process clients. Use it on the reactor's thread, and destroy it before the reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "server/broker/reactor.h"

namespace pipit {

class LameDuck {
 public:
  // Closes these clients, now or later, and then calls `closed` on their reactor. Until then it is not called again.
  using Dismiss = std::function<void(std::vector<Origin> clients, Reactor::Done closed)>;

  explicit LameDuck(Reactor& reactor) : reactor_(reactor) {}
  ~LameDuck() { reactor_.timers().cancel(timer_); }
  LameDuck(const LameDuck&) = delete;
  LameDuck& operator=(const LameDuck&) = delete;

  // Call it once. The reactor's settings give the grace period and the duration. `done` is called when all are closed.
  void begin(Dismiss dismiss, Reactor::Done done);

 private:
  void pick_clients();

  Reactor& reactor_;
  int64_t step_ns_ = 0, due_ns_ = 0;
  size_t clients_per_step_ = 1;
  Dismiss dismiss_;
  Reactor::Done done_;
  MemberTimer<LameDuck> timer_{*this, &LameDuck::pick_clients};
};

}  // namespace pipit
