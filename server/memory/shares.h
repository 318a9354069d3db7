// MemoryShares: the sizes and thresholds that follow from `memory_limit`, in bytes. JetStream derives its own.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "server/memory/estimates.h"

namespace pipit {

struct MemoryShares {
  uint64_t limit;  // 0: none

  // One part in `parts` of the limit, but at most `most`, which is also the size without a limit.
  uint64_t part(uint64_t parts, uint64_t most) const {
    return limit == 0 ? most : std::min(limit / parts, most);
  }
};

}  // namespace pipit
