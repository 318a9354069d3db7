// The memory that JetStream requests may use under memory_limit, and the error for a rejected
// request.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/jetstream/api_errors.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/buffers/budget/memory_use.h"

namespace pipit::js {

// Estimated bytes of an idle stream or consumer, excluding its data in the store.
inline constexpr uint32_t kMemoryOfStream = 7168, kMemoryOfConsumer = 1024;
inline constexpr uint32_t kMemoryOfMemoryStream =
    2560;  // in addition; its store counts only messages

// Returns the bytes that a response or a request queue may use briefly: half of the free memory,
// and a quarter of the reserve for messages in transit. Returns UINT64_MAX without a limit.
inline uint64_t room_in_transit(const MemoryUse& memory) {
  if (memory.limit == 0) return UINT64_MAX;
  return (memory.free_bytes() + sizes::kInTransit.of(memory.limit) / 2) / 2;
}

inline ApiError insufficient_memory(std::string_view why) {
  ApiError error = api_error(JsErr::insufficient_resources);
  error.description.append(": ").append(why);
  return error;
}

}  // namespace pipit::js
