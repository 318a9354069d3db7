// Finds permissions, exports and imports that cover only the short format of $JS.ACK and $JS.FC subjects. Pure.
#pragma once
#include "pipit/options.h"
#include "server/config/config.h"

namespace pipit {

// With `js_ack_fc_v2`, adds at most one notice for the rules that allow, and one for those that deny.
void validate_ack_rules(const Options& options, ConfigFaults& faults);

}  // namespace pipit
