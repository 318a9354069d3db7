// Of two equal keys in one block, only the last counts, as in nats-server. A pasted block can therefore replace an earlier one.
#pragma once
#include <string>
#include <vector>

#include "server/config/config_value.h"

namespace pipit {

// Adds a notice with both positions for each replaced setting in `root`, at most 20. Variables that were used, and repetitions
// of the same value, cause none. A notice contains no value, because that may be a secret.
void report_repeated_keys(const ConfigValue& root, std::vector<std::string>& notices);

// The text of such a notice.
std::string replacement_notice(const ConfigEntry& earlier, const ConfigEntry& later);

}  // namespace pipit
