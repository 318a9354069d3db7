#include "server/broker/closed_connections.h"

#include <utility>

namespace pipit {

void ClosedConnections::add(uint16_t reactor, ConnectionSnapshot&& connection, size_t max_count,
                            size_t max_bytes) {
  const std::lock_guard lock(mutex_);
  bytes_ += connection.bytes();
  all_.push_back({reactor, std::move(connection)});
  for (; all_.size() > max_count || bytes_ > max_bytes; all_.pop_front())
    bytes_ -= all_.front().connection.bytes();
}

void ClosedConnections::copy(uint16_t reactor, std::vector<ConnectionSnapshot>& into) const {
  const std::lock_guard lock(mutex_);
  for (const Closed& each : all_)
    if (each.reactor == reactor) into.push_back(each.connection);
}

}  // namespace pipit
