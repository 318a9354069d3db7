// Reads `slow_consumer`, which may be at the top level, in the block of an account and in that of a user.
#pragma once
#include <string>
#include <vector>

#include "pipit/slow_consumer.h"
#include "server/config/config_reader.h"

namespace pipit {

// An action for all subjects, or a map from subjects to actions.
void read_slow_consumer(const ConfigValue& v, std::vector<SlowConsumerRule>& out,
                        ConfigOrigins& origins, ConfigFaults& faults);
// Returns the error in the rules, or an empty string.
std::string fault_of_slow_consumer(const std::vector<SlowConsumerRule>& rules);
// Validates the rules that an embedding program has set.
void validate_slow_consumer(const Options& options, ConfigFaults& faults);

}  // namespace pipit
