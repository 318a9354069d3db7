// Distinguishes the HTTP connections that count as clients from those that only download files.
#pragma once
#include "server/broker/endpoint.h"

namespace pipit {

// True for an HTTP connection that has not begun a login, which files and /healthz do not need. A browser keeps several of them
// open after it has loaded a page. Like nats-server's connections before their WebSocket upgrade, they do not count as clients in
// monitoring or in Account::connections. They do count in Broker::connections, and so towards max_connections.
//
// Admission::log_in_by_http() makes it false for the rest of the connection.
inline bool only_downloads(const Endpoint& endpoint) {
  return endpoint.way().protocol == Protocol::http && endpoint.details().lang.empty();
}

}  // namespace pipit
