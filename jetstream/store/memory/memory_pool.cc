#include "jetstream/store/memory/memory_pool.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <iterator>
#include <new>

namespace pipit::js::store {
namespace {

// A stream takes this much from the heap before it maps a chunk.
constexpr size_t kPoolHeapBytes = size_t{64} << 10;
// Chunks grow with the stream, because the system limits the number of mappings.
constexpr size_t kSmallestChunk = size_t{64} << 10, kLargestChunk = size_t{4} << 20;
constexpr size_t kChunksOfStream = 128;
// With several blocks in a chunk, a stream that replaces large messages does not map pages for each one.
constexpr size_t kBlocksOfChunk = 4;

struct SizeClass {
  size_t index, bytes;
};

// Sizes rise by 8 bytes up to 256, and then in 16 steps to each next power of two.
SizeClass size_class_of(size_t bytes) {
  const size_t last = std::max<size_t>(bytes, 1) - 1;
  const size_t shift = std::max<size_t>(static_cast<size_t>(std::bit_width(last)), 8) - 5;
  return {(shift - 3) * 16 + (last >> shift), ((last >> shift) + 1) << shift};
}

// Includes the header and alignment of a typical allocator.
size_t size_on_heap(size_t bytes) { return std::max<size_t>((bytes + 8 + 15) / 16 * 16, 32); }

}  // namespace

size_t MemoryPool::block_size(size_t bytes) { return size_class_of(bytes).bytes; }

void* MemoryPool::allocate(size_t bytes) {
  const SizeClass size = size_class_of(bytes);
  Chunk* chunk = size.index < with_room_.size() ? with_room_[size.index] : nullptr;
  if (chunk == nullptr) {
    if (heap_bytes_ < kPoolHeapBytes || pages_.map == nullptr) {
      heap_bytes_ += size_on_heap(bytes);
      return ::operator new(bytes);
    }
    const size_t wanted = std::max(std::min(block_bytes_ / kChunksOfStream, kLargestChunk),
                                   size.bytes * (size.bytes > kLargestChunk ? 1 : kBlocksOfChunk));
    const size_t mapped = (wanted + kSmallestChunk - 1) / kSmallestChunk * kSmallestChunk;
    auto* const pages = static_cast<char*>(pages_.map(mapped));
    chunk = &chunks_[reinterpret_cast<uintptr_t>(pages)];
    chunk->pages = pages;
    chunk->bytes = mapped;
    with_room_.resize(std::max(with_room_.size(), size.index + 1));
    link(*chunk, size.index);
  }
  void* block = chunk->free;
  if (block != nullptr) {
    std::memcpy(static_cast<void*>(&chunk->free), block, sizeof chunk->free);
  } else {
    block = chunk->pages + chunk->touched;
    chunk->touched += size.bytes;
    touched_bytes_ += size.bytes;
  }
  ++chunk->blocks;
  block_bytes_ += size.bytes;
  if (!chunk->has_room(size.bytes)) unlink(*chunk, size.index);
  return block;
}

void MemoryPool::release(void* block, size_t bytes) {
  Chunk* const chunk = find(block);
  if (chunk == nullptr) {
    heap_bytes_ -= size_on_heap(bytes);
    ::operator delete(block);
    return;
  }
  const SizeClass size = size_class_of(bytes);
  if (!chunk->has_room(size.bytes)) link(*chunk, size.index);
  std::memcpy(block, static_cast<const void*>(&chunk->free), sizeof chunk->free);
  chunk->free = block;
  block_bytes_ -= size.bytes;
  if (--chunk->blocks > 0) return;
  unlink(*chunk, size.index);
  touched_bytes_ -= chunk->touched;
  pages_.unmap(chunk->pages, chunk->bytes);
  chunks_.erase(reinterpret_cast<uintptr_t>(chunk->pages));
}

// Returns the block's chunk, or null if the block is on the heap.
MemoryPool::Chunk* MemoryPool::find(const void* block) {
  const auto address = reinterpret_cast<uintptr_t>(block);
  const auto after = chunks_.upper_bound(address);
  if (after == chunks_.begin()) return nullptr;
  auto& [start, chunk] = *std::prev(after);
  return address - start < chunk.bytes ? &chunk : nullptr;
}

void MemoryPool::link(Chunk& chunk, size_t size_class) {
  chunk.before = nullptr;
  chunk.after = with_room_[size_class];
  if (chunk.after != nullptr) chunk.after->before = &chunk;
  with_room_[size_class] = &chunk;
}

void MemoryPool::unlink(Chunk& chunk, size_t size_class) {
  (chunk.before != nullptr ? chunk.before->after : with_room_[size_class]) = chunk.after;
  if (chunk.after != nullptr) chunk.after->before = chunk.before;
}

}  // namespace pipit::js::store
