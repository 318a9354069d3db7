// The block `leafnodes` of a configuration -> LeafnodeOptions.
#pragma once
#include "server/config/config_origins.h"

namespace pipit {

void read_leafnodes(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults);
// Checks combinations of the leaf node options.
void validate_leafnodes(const Options& options, ConfigFaults& faults);

}  // namespace pipit
