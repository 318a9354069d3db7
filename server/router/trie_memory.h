// TrieMemory: where the blocks of one trie come from and how they leave. Writers only.
//
// Every block is trivially destructible, so freeing one is giving its bytes back, nothing more.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <new>

#include "server/router/epoch.h"

namespace pipit::router {

class TrieMemory {
 public:
  explicit TrieMemory(Epoch& epoch) : epoch_(epoch) {}

  void* take(size_t size) {
    count(size);
    ++blocks_;
    return ::operator new(size);
  }
  // For a block that no reader can have seen.
  void give_back(void* block, size_t size) {
    count(-uint64_t{size});
    --blocks_;
    ::operator delete(block);
  }
  // For a block that has been unlinked and that a reader may still hold.
  void retire(void* block, size_t size) {
    count(-uint64_t{size});
    --blocks_;
    epoch_.retire(block, [](void* memory) { ::operator delete(memory); });
  }
  // [any thread]
  uint64_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  // With what malloc adds to a block on average.
  size_t heap_bytes() const { return static_cast<size_t>(bytes()) + 16 * blocks_; }

 private:
  // Relaxed: a figure for monitoring, changed under the writers' mutex only.
  void count(uint64_t delta) {
    bytes_.store(bytes_.load(std::memory_order_relaxed) + delta, std::memory_order_relaxed);
  }

  Epoch& epoch_;
  std::atomic<uint64_t> bytes_{0};
  size_t blocks_ = 0;
};

}  // namespace pipit::router
