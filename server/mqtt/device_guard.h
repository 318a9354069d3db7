// DeviceGuard: what limits for addresses and users (AbuseGuard) mean for a device. It has one only while such a limit is
// set. As ConnectionGuard for clients of NATS.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>

#include "server/accounts/abuse_address.h"
#include "server/auth/abuse_guard.h"
#include "server/broker/endpoint.h"

namespace pipit::mqtt {

class MqttConnection;

struct DeviceGuard {
  using Fire = void (MqttConnection::*)();
  DeviceGuard(AbuseGuard& guard, MqttConnection& owner, Fire fire)
      : all(guard), timer(owner, fire) {}
  ~DeviceGuard() {
    if (network) all.leave(*network);
  }
  DeviceGuard(const DeviceGuard&) = delete;

  AbuseGuard& all;
  std::optional<IpAddress> network;    // it is counted there
  int64_t neighbours = 0;              // of the same network when it came, and itself
  RateLimits granted;                  // by its login, if the settings did not decide it
  RateLimits rates{0, 0};              // for what it publishes
  std::shared_ptr<RateBucket> bucket;  // null: no such limit
  MemberTimer<MqttConnection> timer;   // it is read again
};

}  // namespace pipit::mqtt
