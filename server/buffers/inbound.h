// Inbound: where a connection's bytes land, and what of them waits for more.
//
// All connections of a reactor read into one ReadArea, in turn. What a read leaves unparsed is kept
// in a block of exactly its size and put in front of the next read. An operation with a large
// payload gets a slab of its own as soon as its control line is read, so its bytes are received
// where they stay. An idle connection owns nothing.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "transport/slab.h"

namespace pipit {

// The slab into which a reactor reads. While slices of it are held, new bytes are placed after them, so that many
// small reads share it. It is replaced when half of it is used in that way.
class ReadArea {
 public:
  explicit ReadArea(net::SlabPool& pool) : pool_(pool) {}
  // Chooses the room() of the next read.
  void prepare(size_t at_least);
  std::span<std::byte> room() const { return {slab_.bytes() + begin_, slab_.capacity() - begin_}; }
  // Marks the first `size` bytes of room() as filled; slices may refer to them.
  void use(size_t size) { end_ = begin_ + size; }
  const net::SlabRef& slab() const { return slab_; }
  net::SlabPool& pool() { return pool_; }

 private:
  net::SlabPool& pool_;
  net::SlabRef slab_;
  size_t begin_ = 0, end_ = 0;  // of the last read
};

class Inbound {
 public:
  // Room for the next read: at most `most` bytes, unless they belong to a large operation.
  std::span<std::byte> alloc(ReadArea& area, size_t most = SIZE_MAX);
  // Everything unparsed, after a read of `n` bytes into alloc()'s span.
  std::string_view filled(size_t n);
  // Everything unparsed, without a read: parsing goes on after a pause.
  std::string_view kept(ReadArea& area);
  // The slab that the last view lies in.
  const net::SlabRef& slab() const { return large_ ? large_ : current_->slab(); }
  // What parsing left of that view. `operation_size`: of the operation that is at its front and
  // whose payload is not complete, else 0; checked against max_payload, as a slab of that size may be made.
  void keep(std::string_view rest, size_t operation_size, ReadArea& area);
  void clear();
  // The memory that it holds between reads, outside of slabs and in a slab of its own.
  size_t tail_bytes() const { return tail_ == nullptr ? 0 : size_; }
  size_t slab_bytes() const { return large_ ? large_.capacity() : 0; }

 private:
  // From this size on an incomplete operation gets its own slab.
  static constexpr size_t kLargeOperation = 16 * 1024;
  // Room behind it, so that the read which completes it also brings the next control line.
  static constexpr size_t kLookAhead = 4 * 1024;
  // The least room that a read is offered.
  static constexpr size_t kMinRead = 16 * 1024;

  void restore(ReadArea& area);

  std::unique_ptr<char[]> tail_;
  size_t size_ = 0;  // bytes unparsed: in tail_, in large_, or in current_'s room
  net::SlabRef large_;
  ReadArea* current_ = nullptr;  // between alloc() and keep()
};

}  // namespace pipit
