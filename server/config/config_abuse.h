// Validates per-address limits, per-user limits and trusted proxies in combination.
#pragma once
#include "server/config/config_origins.h"

namespace pipit {

inline bool limits_addresses(const Options& options) {
  return options.max_connections_per_address > 0 || options.max_failed_logins_per_minute > 0;
}

void validate_abuse(const Options& options, ConfigFaults& faults);

}  // namespace pipit
