// Access control for the monitoring page, its data, and its WebSocket at /nats.
//
// Access to the monitoring port alone must not reveal messages. A client therefore has to log in as
// a user of the server; no_auth_user does not apply. A server without users admits only local
// clients that use an IP address or localhost, which prevents DNS rebinding.
#pragma once
#include <string>

#include "transport/byte_stream.h"
#include "transport/http/head.h"
#include "transport/ws_handshake.h"

namespace pipit {

struct Broker;
struct Options;

// The rules that allow only the monitoring page's own origin to connect.
net::WsHandshakeRules page_handshake_rules(const Options& options);
// True if a browser sends the request for a page of another site. A link that a person follows from there is no such
// request, because that site does not get the answer.
bool is_from_other_site(const Options& options, const net::HttpHead& head);
// Returns an error if a browser uses a host name that is not allowed, and otherwise an empty
// string. After DNS rebinding the browser treats an attacker's site as the same origin, so only the
// host name reveals the attack.
std::string fault_of_host_name(const Options& options, const net::HttpHead& head);
// Returns why a WebSocket upgrade is refused, or an empty string if it is allowed. [reactor 0]
std::string fault_of_page_client(const Broker& broker, const net::HttpHead& head,
                                 const net::PeerAddress& peer);

}  // namespace pipit
