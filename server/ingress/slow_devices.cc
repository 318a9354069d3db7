#include "server/ingress/slow_devices.h"

#include <algorithm>
#include <atomic>

#include "server/broker/broker.h"
#include "server/buffers/memory/estimates.h"
#include "transport/platform/process.h"

namespace pipit {

bool allows_slow_devices(const Settings& now, WayIn way, LoginStep step) {
  // The login timeout includes the TLS handshake.
  return way.protocol == Protocol::mqtt && now.options.mqtt.authorization.timeout_ns <= 0 &&
         now.authorization(way).timeout_ns <= 0 &&
         (step == LoginStep::connect || now.tls(way).timeout_ns <= 0);
}

bool waits_for_slow_device(Reactor& reactor, WayIn way, LoginStep step, int64_t since_ns) {
  if (!allows_slow_devices(reactor.settings(), way, step) ||
      reactor.now_ns() >= reactor.peer_time().deadline_ns({since_ns, kSlowDeviceNs}))
    return false;
  const Broker& broker = reactor.broker();
  const int64_t waiting = broker.device_handshakes.load(std::memory_order_relaxed) +
                          broker.awaited_connects.load(std::memory_order_relaxed);
  int64_t most = kMaxSlowDevices;
  if (const uint64_t files = net::open_files_limit(); files != 0)
    most = static_cast<int64_t>(std::min<uint64_t>(kMaxSlowDevices, files / 4));
  constexpr uint64_t kMemoryOfArrival = kMemoryOfConnection + kMemoryOfTls + kMemoryOfTlsHandshake;
  return waiting <= most &&
         (broker.memory.limit() == 0 || broker.memory.arrivals()->may_grow(kMemoryOfArrival));
}

}  // namespace pipit
