// Protected mode: without a login, a port serves only loopback, unless the operator has chosen its address.
//
// A port without a host of its own still binds to all addresses. Its Listener marks each connection of another machine with
// PeerAddress::needs_login, and Admission refuses those that do not log in. Unix sockets and adopted sockets have no mark.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "server/accounts/way_in.h"
#include "server/broker/peer_info.h"
#include "transport/platform/address.h"

namespace pipit {

struct Broker;
struct Settings;

// Decides which connections to one port need a login. Immutable, because a reload cannot change a host.
class PortProtection {
 public:
  PortProtection() = default;  // none needs one
  // May wait for a name server, if Options::host is a name.
  PortProtection(const Options& options, WayIn way);

  // `peer` is that of `socket` itself, and never an address that a proxy has forwarded.
  bool needs_login(int socket, const net::PeerAddress& peer) const;

 private:
  bool is_on_ = false;
  std::vector<net::SocketAddress> chosen_;  // the addresses of Options::host
};

// True if the authenticators have accepted a client without a login, and without a no_auth_user that the operator has named.
// A verified certificate is a login. `by_settings` and `user` are those of the LoginGrant.
bool lacks_login(const Settings& now, WayIn way, const PeerInfo& info, bool by_settings,
                 std::string_view user);

// True if the monitoring port answers only /healthz to other machines. It has no login, so the top-level host opens it only
// if clients need none either.
bool is_monitoring_protected(const Options& options);
// The same for one peer, by the current settings. `listener` is the port's socket. [any thread]
bool is_monitoring_closed(const Broker& broker, int listener, const net::PeerAddress& peer);

// Explains a refusal on the port of `way`, and names the key that opens this port. For clients and the log.
std::string protection_text(const Options& options, WayIn way);

// True if protected mode refuses clients that `port`, one of open_listeners(), would otherwise serve.
bool refuses_other_machines(const Options& options, WayIn port);

// One line for each such port, and for a closed monitoring port.
std::vector<std::string> protection_notices(const Options& options);

}  // namespace pipit
