// ClosedConnections: the connections that the server has closed last, for monitoring. All reactors share one list, so its
// memory does not grow with their number. Any thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>
#include <vector>

#include "server/broker/stats.h"

namespace pipit {

class ClosedConnections {
 public:
  // Adds a connection of this reactor, and forgets the oldest ones of all reactors beyond the limits.
  void add(uint16_t reactor, ConnectionSnapshot&& connection, size_t max_count, size_t max_bytes);
  // Appends the connections of this reactor, the oldest first.
  void copy(uint16_t reactor, std::vector<ConnectionSnapshot>& into) const;
  // The connection with this ConnectionSnapshot::cid, unless it was forgotten. Searches from the newest to the oldest.
  std::optional<ConnectionSnapshot> find(uint64_t cid) const;

 private:
  struct Closed {
    uint16_t reactor = 0;
    ConnectionSnapshot connection;
  };
  mutable std::mutex mutex_;  // guards the rest
  std::list<Closed> all_;
  size_t bytes_ = 0;
};

}  // namespace pipit
