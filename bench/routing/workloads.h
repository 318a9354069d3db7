// The built-in workloads of the routing benchmark. Each is the same in every run.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "bench/routing/lists.h"

namespace pipit::routing {

struct Workload {
  std::vector<std::string> subjects;  // published in this order, repeatedly
  std::vector<Subscription> subscriptions;
};

struct NamedWorkload {
  std::string name;
  std::function<Workload()> generate;
};

std::vector<NamedWorkload> built_in_workloads();

}  // namespace pipit::routing
