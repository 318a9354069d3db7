// The memory of consumers. Each one is a MemoryOwner, and delivers no new message while it may not grow. Any thread.
#pragma once
#include <atomic>
#include <memory>
#include <string_view>

#include "jetstream/config/settings.h"
#include "protocol/quote.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/buffers/budget/memory_owner.h"

namespace pipit::js {

inline std::shared_ptr<MemoryOwner> new_consumer_owner(const Settings& settings,
                                                       std::string_view stream,
                                                       std::string_view consumer) {
  return std::make_shared<MemoryOwner>(
      settings.memory, settings.account,
      "consumer " + proto::quoted(consumer) + " of stream " + proto::quoted(stream));
}

// True if consumers should not keep messages in memory that they cannot deliver now.
inline bool lacks_room_to_read_ahead(const MemoryUse& memory) {
  return memory.limit != 0 &&
         (memory.bytes_of(MemoryKind::read_ahead) > sizes::kReadAhead.of(memory.limit) ||
          memory.pressure.load(std::memory_order_relaxed) != MemoryPressure::none);
}

}  // namespace pipit::js
