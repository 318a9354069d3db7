// Containers that return the pages of a large block to the system when they free it. The allocator of a program that
// embeds Pipit may keep freed memory for good, and the store does not change its settings.
#pragma once
#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

namespace pipit::js::store {

// To be called just before the block is freed: its contents are lost. Does nothing for a small block.
void discard_pages(void* block, size_t bytes);

template <class T>
struct LargeAllocator {
  using value_type = T;

  LargeAllocator() = default;
  template <class Other>
  explicit LargeAllocator(const LargeAllocator<Other>&) {}

  T* allocate(size_t count) { return std::allocator<T>().allocate(count); }
  void deallocate(T* block, size_t count) {
    discard_pages(block, count * sizeof(T));
    std::allocator<T>().deallocate(block, count);
  }
  bool operator==(const LargeAllocator&) const = default;
};

template <class T>
using LargeVector = std::vector<T, LargeAllocator<T>>;

// It has to grow by make_room(), and must not be deleted through a pointer to std::string.
struct LargeString : std::string {
  LargeString() = default;
  LargeString(const LargeString&) = default;
  LargeString(LargeString&&) = default;
  LargeString& operator=(const LargeString&) = default;
  LargeString& operator=(LargeString&&) = default;
  ~LargeString() { discard_pages(data(), capacity()); }

  void make_room(size_t more) {
    if (more <= capacity() - size()) return;
    LargeString larger;
    larger.reserve(std::max(size() + more, 2 * capacity()));
    larger.append(*this);
    swap(larger);
  }
};

}  // namespace pipit::js::store
