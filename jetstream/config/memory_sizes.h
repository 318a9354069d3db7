// What JetStream's requests may take under the server's memory_limit, and the error of one that is refused.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/jetstream/api_errors.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/buffers/budget/memory_use.h"

namespace pipit::js {

// Estimates for one that is idle, apart from what the store holds for it.
inline constexpr uint32_t kMemoryOfStream = 7168, kMemoryOfConsumer = 1024;
inline constexpr uint32_t kMemoryOfMemoryStream =
    2560;  // in addition; its store counts only messages

// The bytes that an answer, or a queue of requests, may take now for a short time: half of what is free, and a quarter of
// what is kept for messages in transit. UINT64_MAX without a limit.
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
