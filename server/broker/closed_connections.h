// ClosedConnections: the connections that the server has closed last, for monitoring. All reactors share one list, so its
// memory does not grow with their number. Any thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>
#include <string>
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
    ConnectionSnapshot connection;  // its texts and subscriptions are in the block
    uint16_t reactor = 0;
    size_t bytes = 0, first_text = 0, first_subscription = 0, subscriptions = 0;
  };
  // Connections share large allocations. Small ones would lie between the buffers of an overload,
  // and each would keep a page of the heap resident afterwards.
  struct Block {
    void pack(uint16_t reactor, ConnectionSnapshot&& connection);
    ConnectionSnapshot unpack(const Closed& closed) const;

    std::vector<Closed> connections;
    std::vector<SubscriptionSnapshot> subscriptions;
    std::string texts;  // each follows its size
    size_t bytes = 0;
    size_t forgotten = 0;  // the number of leading connections that the limits have evicted
  };
  mutable std::mutex mutex_;  // guards the rest
  std::list<Block> blocks_;
  size_t count_ = 0, bytes_ = 0;
};

}  // namespace pipit
