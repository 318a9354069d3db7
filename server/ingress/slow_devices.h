// Extends the timeouts before an MQTT client's login, because a modem needs much longer than the
// defaults allow. An expired timeout restarts until kSlowDeviceNs have passed or the server has no
// room for slow clients. A flood of silent connections therefore holds at most kMaxSlowDevices more
// connections than with the usual timeouts.
//
// Call these on the thread of the client's reactor.
#pragma once
#include <cstdint>

#include "server/accounts/way_in.h"
#include "server/broker/reactor.h"

namespace pipit {

inline constexpr int64_t kSlowDeviceNs = 30 * kNsPerSecond;
inline constexpr int64_t kMaxSlowDevices = 1024;

enum class LoginStep : uint8_t { tls_handshake, connect };

// True if a client of this way may take kSlowDeviceNs for the step: it speaks MQTT, and the options name no timeout.
bool allows_slow_devices(const Settings& now, WayIn way, LoginStep step);
// True if the usual timeout of a step that began at `since_ns`, by the reactor's clock, may be started again.
bool waits_for_slow_device(Reactor& reactor, WayIn way, LoginStep step, int64_t since_ns);

}  // namespace pipit
