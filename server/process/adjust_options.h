// The point at which a broker for tests changes the options of the program.
#pragma once

namespace pipit {

struct Options;

// Gets the options of each start and reload, with the flags applied. That of `pipit` does nothing.
void adjust_options(Options& options);

}  // namespace pipit
