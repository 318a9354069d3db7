// Reads the `auth_callout` block, which names the service that decides about logins.
#pragma once
#include "server/config/config_origins.h"

namespace pipit {

void read_auth_callout(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults);
void validate_auth_callout(const Options& options, ConfigFaults& faults);

}  // namespace pipit
