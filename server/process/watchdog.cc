#include "server/process/watchdog.h"

#include <chrono>

#include "server/broker/broker.h"
#include "transport/platform/thread.h"

namespace pipit {

Watchdog::Watchdog(const Broker& broker) : broker_(broker) {
  if (!broker_.watchdog_step) return;
  thread_.post([this] {
    net::name_thread("pipit-watchdog");
    look();
  });
}

void Watchdog::look() {
  const std::chrono::nanoseconds rest(broker_.watchdog_step());
  thread_.post_at(net::WorkerPool::Clock::now() + rest, [this] { look(); });
}

}  // namespace pipit
