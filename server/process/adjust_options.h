// Hooks by which test brokers change the program. A test broker defines both.
#pragma once
#include <memory>

namespace pipit {

class SharingRule;
struct Options;

// Called at each start and reload, after the flags are applied. In `pipit` it does nothing.
void adjust_options(Options& options);
// Called once. In `pipit` it returns a plain SharingRule.
std::unique_ptr<SharingRule> make_sharing_rule();

}  // namespace pipit
