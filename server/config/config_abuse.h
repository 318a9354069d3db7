// Limits for one address and one user, and trusted proxies: what no single field of them shows.
#pragma once
#include "server/config/config_origins.h"

namespace pipit {

inline bool limits_addresses(const Options& options) {
  return options.max_connections_per_address > 0 || options.max_failed_logins_per_minute > 0;
}

void validate_abuse(const Options& options, ConfigFaults& faults);

}  // namespace pipit
