// Asks the processor for memory that is needed soon. Any address will do, also null or a freed one: nothing is read.
#pragma once

namespace pipit {

[[gnu::always_inline]] inline void prefetch([[maybe_unused]] const void* address) {
#ifdef __GNUC__
  __builtin_prefetch(address, 1);
#endif
}

}  // namespace pipit
