// Watchdog: a thread of the binary that looks for hangs every second, so that they are reported even if no reactor runs.
// While reactor 0 waits for the disk, it also answers the monitoring port.
#pragma once
#include "transport/worker_pool.h"

namespace pipit {

struct Broker;

class Watchdog {
 public:
  // The server of `broker` has started, and outlives this object. If no thread can be started, it runs without a watchdog.
  explicit Watchdog(const Broker& broker);

 private:
  void look();

  const Broker& broker_;
  net::WorkerPool thread_;
};

}  // namespace pipit
