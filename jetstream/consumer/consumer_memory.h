// The memory of all consumers of a server, which together take at most an eighth of memory_limit.
//
// The more messages all consumers leave unacknowledged, the fewer each one may have. A consumer may always have some, so
// consumers that never acknowledge do not stop the others. Any thread.
#pragma once
#include <atomic>
#include <cstdint>

#include "jetstream/config/settings.h"

namespace pipit::js {

inline constexpr uint64_t kConsumersDivisor = 8;  // of memory_limit
inline constexpr uint32_t kNoAckWindow = UINT32_MAX;

// How many unacknowledged messages a consumer may have now, whatever its max_ack_pending is.
inline uint32_t ack_window(const Settings& settings) {
  constexpr uint64_t kBytesOfMessage = 160;  // while it waits for a redelivery
  const uint64_t limit = settings.memory->limit;
  if (limit == 0) return kNoAckWindow;
  const uint64_t share = limit / kConsumersDivisor;
  const uint64_t taken =
      static_cast<uint64_t>(settings.unacknowledged->load(std::memory_order_relaxed)) *
      kBytesOfMessage;
  if (taken < share / 2) return kNoAckWindow;
  if (taken < share / 4 * 3) return 256;
  return taken < share ? 16 : 1;
}

// True if consumers should not keep messages in memory that they cannot deliver now.
inline bool lacks_room_to_read_ahead(const store::MemoryUse& memory) {
  return memory.limit != 0 &&
         (static_cast<uint64_t>(memory.consumers.load(std::memory_order_relaxed)) >
              memory.limit / kConsumersDivisor / 2 ||
          memory.pressure.load(std::memory_order_relaxed) != store::MemoryPressure::none);
}

}  // namespace pipit::js
