#include "server/parts/mqtt/suspended_filters.h"

#include <utility>

namespace pipit::mqtt {

void SuspendedFilters::add(const std::string& filter, const Granted& granted) {
  if (filters_ == nullptr) filters_ = std::make_unique<Filters>();
  Granted& added = (*filters_)[filter] = granted;
  // A SUBSCRIBE in progress finishes only the filters that are active.
  if (added.way != Way::live) added.way = Way::queue;
}

bool SuspendedFilters::remove(std::string_view filter) {
  return filters_ != nullptr && filters_->erase(std::string(filter)) > 0;
}

SuspendedFilters::Filters SuspendedFilters::take_all() {
  const std::unique_ptr<Filters> all = std::move(filters_);
  return all == nullptr ? Filters() : std::move(*all);
}

}  // namespace pipit::mqtt
