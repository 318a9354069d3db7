#include "server/parts/history/copy_wait.h"

#include <algorithm>
#include <cstdint>

#include "server/broker/interfaces/front_service.h"
#include "server/parts/history/copy_config.h"
#include "server/parts/history/origins.h"

namespace pipit::history {

bool CopyWait::is_over(const Broker& broker, const Account& account, const js::StreamSetup& copy) {
  fronts::Origins& origins = broker.fronts->origins();
  if (!origins.condition(account, copy.name()).reaches_hub) return true;
  const fronts::OriginState hub = origins.get(account, copy.name(), valid_for_ns_);
  if (hub.asked_ns < valid_for_ns_ || hub.created_ns != fronts::origin_created_ns(copy.config))
    return false;
  if (target_seq_ == UINT64_MAX) valid_for_ns_ = hub.asked_ns;
  target_seq_ = std::min(target_seq_, hub.newest_seq);  // the hub may delete its newest messages
  const auto state = copy.store->committed(copy.id);
  if (!state || state.value().last_seq < target_seq_) return false;
  if (hub.known_through >= target_seq_) return true;
  origins.get(account, copy.name(), INT64_MAX);  // only a newer state can raise `known_through`
  return false;
}

}  // namespace pipit::history
