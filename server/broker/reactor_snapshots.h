// Collects what every reactor knows, without a lock: each one copies it in its own turns. Many connections take
// several turns, so a snapshot may or may not have those that open or close meanwhile.
#pragma once
#include <functional>
#include <vector>

#include "server/broker/stats.h"

namespace pipit {

struct Broker;

// [any thread] Calls `then` on reactor 0 with a snapshot of each reactor. It is never called if the
// server stops first.
void collect_snapshots(Broker& broker, const SnapshotRequest& request,
                       std::function<void(std::vector<ReactorSnapshot>)> then);

}  // namespace pipit
