// The memory of consumers. Each one is a MemoryOwner, and delivers no new message while it may not grow. Any thread.
#pragma once
#include <atomic>
#include <memory>
#include <string_view>

#include "jetstream/config/settings.h"
#include "jetstream/store/limit_sizes.h"
#include "jetstream/store/memory_owner.h"
#include "protocol/quote.h"

namespace pipit::js {

inline std::shared_ptr<store::MemoryOwner> new_consumer_owner(const Settings& settings,
                                                              std::string_view stream,
                                                              std::string_view consumer) {
  return std::make_shared<store::MemoryOwner>(
      settings.memory, settings.account,
      "consumer " + proto::quoted(consumer) + " of stream " + proto::quoted(stream));
}

// True if consumers should not keep messages in memory that they cannot deliver now.
inline bool lacks_room_to_read_ahead(const store::MemoryUse& memory) {
  return memory.limit != 0 &&
         (memory.bytes_of(store::MemoryKind::read_ahead) >
              store::sizes::kReadAhead.of(memory.limit) ||
          memory.pressure.load(std::memory_order_relaxed) != store::MemoryPressure::none);
}

}  // namespace pipit::js
