// MemoryPool: the memory of one memory stream. A small stream uses the heap. A larger one maps chunks of pages and unmaps
// each chunk when it is empty, so that its memory returns to the system whatever allocator the program has.
//
// A chunk holds blocks of one size. Not thread-safe: the stream's lock guards it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

namespace pipit::js::store {

// Maps and unmaps whole pages, on any thread. A page takes no memory until it is written to. Null: only the heap is used.
struct PageSource {
  void* (*map)(size_t bytes) = nullptr;
  void (*unmap)(void* pages, size_t bytes) = nullptr;
};

class MemoryPool {
 public:
  explicit MemoryPool(PageSource pages) : pages_(pages) {}
  MemoryPool(const MemoryPool&) = delete;
  MemoryPool& operator=(const MemoryPool&) = delete;

  // The block is aligned to 8 bytes. It has to be released, with the same size, before the pool ends.
  void* allocate(size_t bytes);
  void release(void* block, size_t bytes);

  // Returns the bytes that a block of this size occupies in a chunk.
  static size_t block_size(size_t bytes);
  // The bytes of all blocks in use.
  size_t used() const { return heap_bytes_ + block_bytes_; }
  // Like used(), but includes the free blocks between them.
  size_t resident() const { return heap_bytes_ + touched_bytes_; }

 private:
  struct Chunk {
    char* pages = nullptr;
    size_t bytes = 0;
    size_t touched = 0;    // bytes at the start that have been handed out at least once
    size_t blocks = 0;     // in use
    void* free = nullptr;  // a released block, which begins with the address of the next one
    Chunk *before = nullptr, *after = nullptr;  // in the list of chunks that have room

    bool has_room(size_t block) const { return free != nullptr || touched + block <= bytes; }
  };

  Chunk* find(const void* block);
  void link(Chunk& chunk, size_t size_class);
  void unlink(Chunk& chunk, size_t size_class);

  const PageSource pages_;
  std::map<uintptr_t, Chunk> chunks_;  // by address
  std::vector<Chunk*> with_room_;      // the list head for each size class
  size_t heap_bytes_ = 0, block_bytes_ = 0, touched_bytes_ = 0;
};

// Lets a standard container use a pool, which outlives the container.
template <class T>
struct PoolAllocator {
  using value_type = T;  // NOLINT(readability-identifier-naming)

  explicit PoolAllocator(MemoryPool& from) : pool(&from) {}
  template <class Other>
  // NOLINTNEXTLINE(google-explicit-constructor)
  PoolAllocator(const PoolAllocator<Other>& other) : pool(other.pool) {}

  // NOLINTBEGIN(bugprone-sizeof-expression)
  T* allocate(size_t count) { return static_cast<T*>(pool->allocate(count * sizeof(T))); }
  void deallocate(T* block, size_t count) { pool->release(block, count * sizeof(T)); }
  // NOLINTEND(bugprone-sizeof-expression)
  template <class Other>
  bool operator==(const PoolAllocator<Other>& other) const {
    return pool == other.pool;
  }

  MemoryPool* pool;
};

}  // namespace pipit::js::store
