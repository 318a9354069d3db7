// Reads `proxies`: the public keys of the proxies that may connect on behalf of clients.
#pragma once
#include "server/config/config_origins.h"

namespace pipit {

void read_proxies(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults);
void validate_proxies(const Options& options, ConfigFaults& faults);

}  // namespace pipit
