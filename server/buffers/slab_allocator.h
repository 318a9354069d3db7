// SlabAllocator: puts the elements of a container into a slab, so that its pool counts them. Blocks of a few elements are not
// worth that. The container grows only on the pool's thread and while the pool lives; any thread may destroy it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>

#include "transport/slab.h"

namespace pipit {

template <class T>
struct SlabAllocator {
  using value_type = T;

  // If `slabs` is null, the memory is not counted.
  explicit SlabAllocator(net::SlabPool* slabs) : pool(slabs) {}
  template <class Other>
  explicit SlabAllocator(const SlabAllocator<Other>& other) : pool(other.pool) {}

  T* allocate(size_t count) {
    static_assert(alignof(T) <= alignof(net::Slab));
    if (!uses_slab(count)) return std::allocator<T>().allocate(count);
    const auto bytes = static_cast<uint32_t>(count * sizeof(T));
    return reinterpret_cast<T*>(pool->make(bytes).detach()->bytes());
  }
  void deallocate(T* block, size_t count) {
    if (!uses_slab(count)) return std::allocator<T>().deallocate(block, count);
    net::SlabRef(reinterpret_cast<net::Slab*>(block) - 1).reset();
  }
  bool operator==(const SlabAllocator&) const = default;

  bool uses_slab(size_t count) const {
    constexpr size_t kLeastBytes = 256, kMostBytes = size_t{1} << 30;
    return pool != nullptr && count >= kLeastBytes / sizeof(T) && count <= kMostBytes / sizeof(T);
  }

  net::SlabPool* pool;
};

}  // namespace pipit
