// A hook by which test brokers change the program's options.
#pragma once

namespace pipit {

struct Options;

// Called at each start and reload, after the flags are applied. In `pipit` it does nothing.
void adjust_options(Options& options);

}  // namespace pipit
