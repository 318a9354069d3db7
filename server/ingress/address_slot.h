// AddressSlot: counts one connection for its address, for max_connections_per_address and max_failed_logins_per_minute.
// The Handshake takes the slot and passes it on to the Admission. Used on the connection's reactor.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "server/accounts/abuse_address.h"
#include "server/auth/abuse_guard.h"
#include "server/broker/reactor.h"
#include "transport/websocket/ws_handshake.h"

namespace pipit {

class AddressSlot {
 public:
  AddressSlot() = default;
  AddressSlot(AddressSlot&& other) noexcept
      : guard_(std::exchange(other.guard_, nullptr)),
        network_(other.network_),
        neighbours_(other.neighbours_) {}
  ~AddressSlot() { leave(); }

  bool counted() const { return guard_ != nullptr; }
  // Does nothing if the slot is already counted, no limit is set, or `host` is a trusted proxy or not an IP address.
  void enter(Reactor& reactor, std::string_view host);
  // Counts the client that a trusted proxy at `socket_host` names in `request`. Returns PeerInfo::forwarded_for.
  std::string enter_forwarded(Reactor& reactor, const std::string& socket_host,
                              const net::WsUpgrade& request);
  void leave();

  // 0: the address was within its limit when the slot was counted. 1: it had up to twice as many, and so on.
  int64_t excess(const Reactor& reactor) const;
  // True if so many logins of the address have failed that the next one has to wait.
  bool is_blocked(const Reactor& reactor) const;
  FailedLogins failed_logins(const Reactor& reactor) const;
  // Records that the client reached `limit`. Returns a log line, or empty if one was logged recently.
  std::string count_limit(Reactor& reactor, AbuseGuard::Limit limit) const;

 private:
  AbuseGuard* guard_ = nullptr;  // null: not counted
  IpAddress network_;
  int64_t neighbours_ = 0;  // connections of the network when this one came, itself included
};

}  // namespace pipit
