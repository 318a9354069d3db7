#include "jetstream/setup/consumer_limits.h"

#include <cstdint>
#include <string>

#include "jetstream/setup/consumer_list.h"

namespace pipit::js {

// A limit that does not change is not checked again: an earlier release may have let consumers exceed it.
std::optional<ApiError> check_consumer_limits(const StreamSetup& old,
                                              const ConsumerLimits& limits) {
  const ConsumerLimits& before = old.config.consumer_limits;
  const auto is_checked = [](int64_t limit, int64_t was) { return limit > 0 && limit != was; };
  if (!is_checked(limits.inactive_threshold_ns, before.inactive_threshold_ns) &&
      !is_checked(limits.max_ack_pending, before.max_ack_pending))
    return {};
  const auto exceeds = [](int64_t value, int64_t limit) { return limit > 0 && value > limit; };
  std::string names;
  for (const ConsumerRef& consumer : old.consumers->all()) {
    const ConsumerRules& config = consumer->rules();
    if (!exceeds(config.inactive_threshold_ns, limits.inactive_threshold_ns) &&
        !exceeds(config.max_ack_pending, limits.max_ack_pending))
      continue;
    if (!names.empty()) names += ", ";
    names += consumer->name();
  }
  if (names.empty()) return {};
  return api_error(JsErr::stream_update, "change to limits violates consumers: " + names);
}

}  // namespace pipit::js
