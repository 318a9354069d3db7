// Implements Server::connections() and Server::disconnect().
#pragma once
#include <cstdint>
#include <functional>
#include <vector>

#include "pipit/connections.h"
#include "pipit/leafnodes.h"

namespace pipit {

struct Broker;

// [any thread] Calls `done` on a reactor. It is never called if the server stops first.
void list_connections(Broker& broker, std::function<void(std::vector<ConnectionInfo>)> done);
// [any thread] Likewise for leaf node links. `unconnected` lists the remotes without a link.
void list_leafnodes(Broker& broker, std::vector<LeafnodeInfo> unconnected,
                    std::function<void(std::vector<LeafnodeInfo>)> done);
// [any thread] Closes the connection of that client, if there is one.
void disconnect_client(Broker& broker, uint64_t cid);

}  // namespace pipit
