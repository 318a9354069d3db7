// Reads the `openid` entries of an `authorization` block: the providers whose tokens are accepted.
#pragma once
#include "server/config/config_origins.h"

namespace pipit {

// Reads all `openid` entries of the map `v`, each a provider or a list of providers, into `out`,
// which is part of the options of `origins`. Providers without `permissions` get `standard`.
void read_openid(const ConfigValue& v, const Permissions& standard,
                 std::vector<OpenIdProvider>& out, ConfigOrigins& origins, ConfigFaults& faults);

}  // namespace pipit
