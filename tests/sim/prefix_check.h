// The rule for a power cut: the recovered state is the state after some prefix of the records. That prefix has whole groups, and
// all that was synced. The start may also have made the deletions that the limits ask for, and must have made them.
#pragma once
#include <string>

#include "tests/sim/store_model.h"

namespace pipit::sim {

// Returns what contradicts the rule, or an empty string. No write of `known` may have failed. Without `sync_always`, and in
// async streams, the last sequence may be higher than that of the prefix.
std::string check_prefix(const StoreModel& known, const StoreModel& recovered, Ticket durable,
                         bool sync_always);

}  // namespace pipit::sim
