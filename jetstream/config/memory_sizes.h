// The sizes in JetStream that follow from the server's memory_limit, and the error of a request that it refuses.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "jetstream/store/memory_use.h"
#include "protocol/jetstream/api_errors.h"
#include "protocol/to_size.h"

namespace pipit::js {

// `usual` without a limit. With one, at most the limit divided by `divisor`, and at least 1.
inline size_t size_within(const store::MemoryUse& memory, size_t usual, uint64_t divisor) {
  if (memory.limit == 0) return usual;
  return to_size(std::clamp<uint64_t>(memory.limit / divisor, 1, usual));
}

inline bool is_at_limit(const store::MemoryUse& memory) {
  return memory.pressure.load(std::memory_order_relaxed) == store::MemoryPressure::at_limit;
}

inline ApiError insufficient_memory(std::string_view why) {
  ApiError error = api_error(JsErr::insufficient_resources);
  error.description.append(": ").append(why);
  return error;
}

}  // namespace pipit::js
