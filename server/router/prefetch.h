// Prefetches a cache line for writing. The address may be null or freed, because nothing is read.
#pragma once

namespace pipit {

[[gnu::always_inline]] inline void prefetch([[maybe_unused]] const void* address) {
#ifdef __GNUC__
  __builtin_prefetch(address, 1);
#endif
}

}  // namespace pipit
