#include "server/broker/closed_connections.h"

#include <algorithm>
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

std::optional<ConnectionSnapshot> ClosedConnections::find(uint64_t cid) const {
  const std::lock_guard lock(mutex_);
  const auto found = std::find_if(all_.rbegin(), all_.rend(),
                                  [cid](const Closed& each) { return each.connection.cid == cid; });
  if (found == all_.rend()) return std::nullopt;
  return found->connection;
}

}  // namespace pipit
