// Finds the changes of options that a running server refuses. option_fields.h lists them.
#pragma once
#include <string>

#include "pipit/options.h"

namespace pipit {

// An error that names the fields of `now` that differ from `was` and that a running server cannot
// change, as Options calls them, and where a configuration says them; empty: there are none.
std::string unreloadable(const Options& was, const Options& now);

}  // namespace pipit
