#include "jetstream/store/large_blocks.h"

#include <sys/mman.h>

#include <cstdint>

namespace pipit::js::store {

void discard_pages(void* block, size_t bytes) {
  constexpr size_t kLarge = size_t{256} << 10;
  constexpr size_t kLargestPage = size_t{64} << 10;
  if (bytes < kLarge) return;
  // The pages at both ends also hold other blocks.
  const size_t skipped = -reinterpret_cast<uintptr_t>(block) % kLargestPage;
  (void)::madvise(static_cast<char*>(block) + skipped,
                  (bytes - skipped) / kLargestPage * kLargestPage, MADV_DONTNEED);
}

}  // namespace pipit::js::store
