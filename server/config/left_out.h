// Finds options that need something which a server lacks: a part, or a library that was left out of the build. Any thread.
#pragma once
#include <string>
#include <vector>

#include "pipit/options.h"
#include "server/config/part_set.h"

namespace pipit {

// A sentence for each thing in `options` that a server with these `parts` cannot do.
std::vector<std::string> left_out(const Options& options, PartSet parts);

}  // namespace pipit
