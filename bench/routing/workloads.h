// The built-in workloads of the routing benchmark. Each is the same in every run.
#pragma once
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "bench/routing/lists.h"

namespace pipit::routing {

struct Workload {
  std::vector<std::string> subjects;  // published in this order, repeatedly
  std::vector<Subscription> subscriptions;
  // The interval at which a reader subscribes to a new inbox, or unsubscribes from its oldest. 0: never.
  uint32_t matches_per_inbox_change = 0;
};

struct NamedWorkload {
  std::string name;
  std::function<Workload()> generate;
};

std::vector<NamedWorkload> built_in_workloads();

}  // namespace pipit::routing
