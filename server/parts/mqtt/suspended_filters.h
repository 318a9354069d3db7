// SuspendedFilters: the granted filters of a connection that its permissions forbid at present. MQTT cannot tell a client
// that a subscription has ended, so the connection subscribes again when the permission returns.
//
// Used on the thread of the connection's reactor.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "server/parts/mqtt/granted_filters.h"

namespace pipit::mqtt {

class SuspendedFilters {
 public:
  using Filters = std::map<std::string, Granted, std::less<>>;

  void add(const std::string& filter, const Granted& granted);
  // Returns false if the filter was not suspended.
  bool remove(std::string_view filter);
  bool contains(std::string_view filter) const {
    return filters_ != nullptr && filters_->contains(filter);
  }
  Filters take_all();

 private:
  std::unique_ptr<Filters> filters_;  // null for most connections
};

}  // namespace pipit::mqtt
