// Finds permissions, exports and imports that cover only the short format of $JS.ACK and $JS.FC subjects. Pure.
#pragma once
#include "pipit/options.h"
#include "server/config/config.h"

namespace pipit {

// Adds at most two notices. A client can always acknowledge in the long format, so a `deny` rule has to cover it. A rule
// that allows has to cover it only with `js_ack_fc_v2`.
void validate_ack_rules(const Options& options, ConfigFaults& faults);

}  // namespace pipit
