// Distinguishes cluster routes to this server from routes to others. A configuration that all
// cluster members share lists every member, even if there is only one.
#pragma once
#include <string>
#include <vector>

namespace pipit {

// The first of `routes` ("nats://user:password@host:port") that leads to another server, without its
// password; empty: all lead to the server that listens for routes on `port` of this machine. Looks up the
// names of hosts, for up to two seconds each.
std::string foreign_route(const std::vector<std::string>& routes, int port);

}  // namespace pipit
