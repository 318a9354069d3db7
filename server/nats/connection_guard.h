// ConnectionGuard: what a connection has to do with limits for addresses and users (AbuseGuard). It has
// one only while such a limit is set.
#pragma once
#include <memory>
#include <optional>

#include "server/accounts/abuse_address.h"
#include "server/auth/abuse_guard.h"
#include "server/broker/endpoint.h"

namespace pipit {

class Connection;

struct ConnectionGuard {
  using Fire = void (Connection::*)();
  ConnectionGuard(AbuseGuard& guard, Connection& owner, Fire fire)
      : all(guard), timer(owner, fire) {}
  ~ConnectionGuard() { leave(); }
  ConnectionGuard(const ConnectionGuard&) = delete;

  // The connection counts for no address any more.
  void leave() {
    if (network) all.leave(*network);
    network.reset();
    neighbours = 0;
  }

  AbuseGuard& all;
  std::optional<IpAddress> network;    // it is counted there
  int64_t neighbours = 0;              // of the same network when it came, and itself
  RateLimits granted;                  // LoginGrant::rates
  RateLimits rates{0, 0};              // the limits that apply now
  std::shared_ptr<RateBucket> bucket;  // null: not looked up since it logged in
  MemberTimer<Connection> timer;       // it is read again
};

}  // namespace pipit
