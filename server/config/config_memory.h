// Which `memory_limit` applies, and whether the other options fit it.
#pragma once
#include <cstdint>
#include <string>

#include "pipit/options.h"

namespace pipit {

// Options::memory_limit in bytes, or else `inherited`; 0: none.
uint64_t memory_limit_of(const Options& options, uint64_t inherited);
// Why `options` cannot fit a limit of `limit` bytes, with the numbers. Empty: they fit, or `limit` is 0.
std::string memory_misfit(const Options& options, uint64_t limit);

}  // namespace pipit
