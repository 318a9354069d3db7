// How far a memory stream may grow under memory_limit. Any thread.
#pragma once
#include <cstdint>

#include "server/buffers/budget/memory_owner.h"

namespace pipit::js::store {

// True if the stream of `owner` may take `bytes` more. A stream with `max_bytes` above 0 may exceed the share of an owner,
// as long as an eighth of the limit stays free for others.
bool memory_stream_may_grow(const MemoryOwner& owner, int64_t max_bytes, uint64_t bytes);

}  // namespace pipit::js::store
