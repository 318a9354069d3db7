// Outbound: what one connection still has to send, and how many bytes that is.
//
// Protocol text and small payloads are copied, one behind the other, into chunks that grow with the
// queue (1 KiB, 8 KiB, 64 KiB); large payloads are slices of the slab they were read into. A queue
// that has been sent owns nothing: its chunks go back to the reactor's ChunkPool. One thread.
//
// A sliced payload keeps its slab until it is written to the last subscriber on any reactor.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "pipit/result.h"
#include "server/buffers/slab_allocator.h"
#include "transport/byte_stream.h"
#include "transport/slab.h"

namespace pipit {

// Up to this many bytes a payload is copied behind its MSG line, above it is sliced. A slice costs
// two more iovecs and a count, and pins a 64 KiB slab; a copy costs its bytes. bench_outbound, into
// TCP, copy against slice: 34 and 69 ns a message at 128 bytes, 109 and 130 at 512, 134 and 162 at
// 1 KiB, 265 and 283 at 2 KiB, 529 and 520 at 4 KiB. The whole broker, one subscriber, 1 KiB: 0.34
// and 0.46 us.
inline constexpr size_t kInlinePayloadMax = 2048;
// Pieces of shared text that are smaller and stand alone are copied once so much is pending: each
// takes 40 bytes of the queue, which would outweigh them for a slow reader.
inline constexpr size_t kLonePieceMin = 256, kLonePiecesFree = 64 * 1024;
// What the slices of one queue may pin before it is weighed against what is pending.
inline constexpr size_t kPinnedFree = 256 * 1024;

// What the slices of one queue keep from others.
struct SlicePins {
  size_t bytes = 0;
  const std::byte* last_slab = nullptr;  // of which something was sliced

  uint32_t add(const net::SlabRef& slab) {
    const bool again = std::exchange(last_slab, slab.bytes()) == slab.bytes();
    const uint32_t more = again ? 0 : slab.capacity();
    bytes += more;
    return more;
  }
  // With one more slice they would outweigh `pending` bytes: copy instead. So a reader that never
  // comes back, and is sent a little of every read, costs what is pending for it and not a slab for
  // each message.
  bool outweigh(const net::SlabRef& slab, size_t pending) const {
    if (bytes <= kPinnedFree) return false;
    return bytes + (last_slab == slab.bytes() ? 0 : slab.capacity()) > 2 * pending;
  }
};

struct Chunk {
  Chunk* next;
  uint32_t capacity, used;
  uint32_t parts;  // of the queue that point into it
  uint8_t size_class;
  char* bytes() { return reinterpret_cast<char*>(this + 1); }
};

struct OutboundPart {
  const char* data;
  uint32_t size;
  // Bytes that its slab keeps from others; 0: counted with the slice before.
  uint32_t pins : 31;
  uint32_t common : 1;  // see text()
  Chunk* chunk;         // null for a slice
  net::SlabRef slab;    // of a slice
};

struct OutboundQueue {
  explicit OutboundQueue(net::SlabPool* slabs) : parts(SlabAllocator<OutboundPart>(slabs)) {}

  // The lists of thousands of queues may double with one message, so `memory_limit` has to see them at once.
  std::vector<OutboundPart, SlabAllocator<OutboundPart>> parts;
  size_t head = 0;  // parts before it are sent
  Chunk* open = nullptr;
  SlicePins pins;
  size_t marked = 0;  // bytes from `head` on, see Outbound::mark()
  uint8_t size_class = 0;
};

// A reactor's stock of empty chunks and queues, which is bounded. Each chunk fills a slab.
class ChunkPool {
 public:
  // `slabs` outlives it. Null: the slabs are of no pool.
  explicit ChunkPool(net::SlabPool* slabs = nullptr) : slabs_(slabs) {}
  ~ChunkPool() { free_kept(); }
  ChunkPool(const ChunkPool&) = delete;
  Chunk* take(size_t at_least, uint8_t size_class);
  void give(Chunk* chunk);
  void free_kept();
  std::unique_ptr<OutboundQueue> take_queue();
  void give_queue(std::unique_ptr<OutboundQueue> queue);

  static constexpr std::array<uint32_t, 3> kCapacity = {1024, 8 * 1024,
                                                        net::SlabPool::kStandard - sizeof(Chunk)};
  static constexpr std::array<uint32_t, 3> kKept = {256, 64, 16};
  static constexpr uint8_t kOdd = 3;  // size class of a chunk made to measure
  static constexpr size_t kQueuesKept = 256;

 private:
  net::SlabPool* const slabs_;
  std::array<Chunk*, 3> kept_{};
  std::array<uint32_t, 3> count_{};
  std::vector<std::unique_ptr<OutboundQueue>> queues_;
};

class Outbound {
 public:
  Outbound() = default;
  Outbound(const Outbound&) = delete;
  ~Outbound();  // frees what is left

  size_t pending() const { return pending_; }
  bool empty() const { return pending_ == 0; }
  // The bytes of the chunks and slabs that it keeps alive. `last_slab` is counted already, and becomes the last one of this queue.
  size_t memory(const std::byte*& last_slab) const;
  // Remembers what is pending, however small it gets by compression.
  void mark() {
    if (queue_ != nullptr) queue_->marked = pending_;
  }
  // Some of that is not sent yet.
  bool marked() const { return queue_ != nullptr && queue_->marked > 0; }
  // `size` contiguous bytes at the end; commit() says how many were used. Nothing between the two.
  // Requires: size > 0.
  char* room(size_t size, ChunkPool& pool) {
    PIPIT_ASSERT(size > 0);
    return size <= static_cast<size_t>(chunk_end_ - cursor_) ? cursor_ : make_room(size, pool);
  }
  void commit(size_t size) {
    cursor_ += size;
    pending_ += size;
  }
  void append(std::string_view text, ChunkPool& pool);
  // Better copied than sliced: it is small, or the slabs that slices hold would outweigh what is
  // pending.
  bool better_copied(const net::SlabRef& slab, size_t size) const {
    return size <= kInlinePayloadMax ||
           (queue_ != nullptr && queue_->pins.outweigh(slab, pending_ + size));
  }
  // The end of the text that text() added last, if nothing came behind it; else null.
  const char* tail() const {
    if (queue_ == nullptr || queue_->parts.size() == queue_->head) return nullptr;
    const OutboundPart& last = queue_->parts.back();
    return last.common ? last.data + last.size : nullptr;
  }
  // Text that others are sent, too; it lies on `sheet`. False, and nothing happens: better copied.
  bool text(const net::SlabRef& sheet, std::string_view text, ChunkPool& pool) {
    if (text.data() != tail() || queue_->parts.back().slab.get() != sheet.get())
      return begin_text(sheet, text, pool);
    queue_->parts.back().size += static_cast<uint32_t>(text.size());
    pending_ += text.size();
    return true;
  }
  // Shares `data`, which lies in `slab`.
  void slice(const net::SlabRef& slab, std::string_view data, ChunkPool& pool);
  // Shows the stream what is pending. True if it took everything.
  bool flush(net::ByteStream& stream, ChunkPool& pool);
  void clear(ChunkPool& pool);

 private:
  char* make_room(size_t size, ChunkPool& pool);
  void end_copying();
  void consume(size_t taken, ChunkPool& pool);
  OutboundQueue& queue(ChunkPool& pool);
  OutboundPart* add(const net::SlabRef& slab, std::string_view data, ChunkPool& pool);
  bool begin_text(const net::SlabRef& sheet, std::string_view text, ChunkPool& pool);

  std::unique_ptr<OutboundQueue> queue_;
  size_t pending_ = 0;
  // While text is copied, the last part of the queue ends at cursor_, and end_copying() brings its size and that of its
  // chunk up to date. So a message touches neither the queue nor the chunk's header. Null at other times.
  char *cursor_ = nullptr, *chunk_end_ = nullptr;
};

}  // namespace pipit
