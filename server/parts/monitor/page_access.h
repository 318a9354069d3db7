// Access control for the monitoring port, its page, and its WebSocket at /nats.
//
// Access to the monitoring port alone must not reveal messages. A client therefore has to log in as
// a user of the server; no_auth_user does not apply. A server without users admits only local
// clients that use an IP address or localhost, which prevents DNS rebinding.
#pragma once
#include <string>

#include "transport/byte_stream.h"
#include "transport/http/head.h"
#include "transport/websocket/ws_handshake.h"

namespace pipit {

struct Broker;
struct Options;

// The rules that allow only the monitoring page's own origin to connect.
net::WsHandshakeRules page_handshake_rules(const Options& options);
// Returns why a request is refused, or an empty string: see untrusted_page.h. The endpoints that nats-server lacks are
// `is_for_own_page`: no other origin may read them. A link that a person follows is allowed, because its site does not get the answer.
std::string fault_of_monitor_request(const Options& options, const net::HttpHead& head,
                                     bool is_for_own_page);
// The header lines that let the page read an endpoint of nats-server; empty: it may not, or no page asks.
std::string monitor_cors_headers(const Options& options, const net::HttpHead& head);
// Returns why a WebSocket upgrade is refused, or an empty string if it is allowed. [reactor 0]
std::string fault_of_page_client(const Broker& broker, const net::HttpHead& head,
                                 const net::PeerAddress& peer);

}  // namespace pipit
