// Reads the `cluster` block. Pipit does not support clustering, but many single-server
// configurations have the block, including the one in nats-server's container image.
#pragma once
#include "server/config/config.h"
#include "server/config/config_value.h"

namespace pipit {

// The notice for a cluster whose routes all lead back to this server.
inline constexpr const char* kOnlyMember =
    "all routes of the cluster lead to this server itself: it runs as a single server, which does "
    "not "
    "listen for routes";
// The notice for a cluster without routes.
inline constexpr const char* kAloneInCluster =
    "a cluster without routes: this is a single server, which does not listen for routes";

// Rejects a block with routes to other servers. Any other block causes a notice.
void read_cluster(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults);

}  // namespace pipit
