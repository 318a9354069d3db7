#include "server/buffers/outbound.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

namespace pipit {
namespace {

void free_chunk(Chunk* chunk) { net::SlabRef(reinterpret_cast<net::Slab*>(chunk) - 1).reset(); }

}  // namespace

void ChunkPool::free_kept() {
  for (Chunk*& chunk : kept_)
    while (chunk != nullptr) free_chunk(std::exchange(chunk, chunk->next));
  count_ = {};
  queues_.clear();
}

Chunk* ChunkPool::take(size_t at_least, uint8_t size_class) {
  while (size_class < kOdd && kCapacity[size_class] < at_least) ++size_class;
  if (size_class < kOdd && kept_[size_class] != nullptr) {
    Chunk* chunk = std::exchange(kept_[size_class], kept_[size_class]->next);
    --count_[size_class];
    chunk->used = chunk->parts = 0;
    return chunk;
  }
  const size_t capacity = size_class < kOdd ? kCapacity[size_class] : at_least;
  const auto size = static_cast<uint32_t>(sizeof(Chunk) + capacity);
  net::SlabRef slab = slabs_ == nullptr ? net::make_slab(size) : slabs_->make(size);
  return new (slab.detach()->bytes())
      Chunk{nullptr, static_cast<uint32_t>(capacity), 0, 0, size_class};
}

void ChunkPool::give(Chunk* chunk) {
  const uint8_t c = chunk->size_class;
  if (c < kOdd && count_[c] < kKept[c]) {
    chunk->next = std::exchange(kept_[c], chunk);
    ++count_[c];
  } else {
    free_chunk(chunk);
  }
}

std::unique_ptr<OutboundQueue> ChunkPool::take_queue() {
  if (queues_.empty()) return std::make_unique<OutboundQueue>(slabs_);
  std::unique_ptr<OutboundQueue> queue = std::move(queues_.back());
  queues_.pop_back();
  return queue;
}

void ChunkPool::give_queue(std::unique_ptr<OutboundQueue> queue) {
  queue->parts.clear();
  queue->head = 0;
  queue->open = nullptr;
  queue->pins = {};
  queue->marked = 0;
  queue->size_class = 0;
  // A queue that once was very long does not come back: its vector would stay.
  if (queues_.size() < kQueuesKept && queue->parts.capacity() <= 4096)
    queues_.push_back(std::move(queue));
}

Outbound::~Outbound() {
  if (queue_ == nullptr) return;
  ChunkPool last;
  clear(last);
}

OutboundQueue& Outbound::queue(ChunkPool& pool) {
  if (queue_ == nullptr) queue_ = pool.take_queue();
  return *queue_;
}

char* Outbound::make_room(size_t size, ChunkPool& pool) {
  end_copying();
  OutboundQueue& q = queue(pool);
  if (q.open == nullptr || q.open->capacity - q.open->used < size) {
    if (q.open != nullptr) {
      // The full chunk stays until its parts are sent; one that no part uses any more goes now.
      if (q.open->parts == 0) pool.give(q.open);
      if (q.size_class + 1U < ChunkPool::kCapacity.size()) ++q.size_class;
    }
    q.open = pool.take(size, q.size_class);
  }
  cursor_ = q.open->bytes() + q.open->used;
  chunk_end_ = q.open->bytes() + q.open->capacity;
  if (q.parts.size() == q.head || q.parts.back().chunk != q.open) {
    q.parts.push_back({cursor_, 0, 0, 0, q.open, {}});
    ++q.open->parts;
  }
  return cursor_;
}

void Outbound::end_copying() {
  if (cursor_ == nullptr) return;
  OutboundQueue& q = *queue_;
  q.parts.back().size = static_cast<uint32_t>(cursor_ - q.parts.back().data);
  q.open->used = static_cast<uint32_t>(cursor_ - q.open->bytes());
  cursor_ = chunk_end_ = nullptr;
}

void Outbound::append(std::string_view text, ChunkPool& pool) {
  if (text.empty()) return;
  std::memcpy(room(text.size(), pool), text.data(), text.size());
  commit(text.size());
}

void Outbound::slice(const net::SlabRef& slab, std::string_view data, ChunkPool& pool) {
  add(slab, data, pool);
}

bool Outbound::begin_text(const net::SlabRef& sheet, std::string_view text, ChunkPool& pool) {
  if (queue_ != nullptr && (queue_->pins.outweigh(sheet, pending_ + text.size()) ||
                            (pending_ > kLonePiecesFree && text.size() < kLonePieceMin)))
    return false;
  add(sheet, text, pool)->common = 1;
  return true;
}

OutboundPart* Outbound::add(const net::SlabRef& slab, std::string_view data, ChunkPool& pool) {
  if (data.empty()) return nullptr;
  end_copying();
  OutboundQueue& q = queue(pool);
  q.parts.push_back({data.data(), static_cast<uint32_t>(data.size()), q.pins.add(slab), 0, nullptr,
                     slab.share()});
  pending_ += data.size();
  return &q.parts.back();
}

bool Outbound::flush(net::ByteStream& stream, ChunkPool& pool) {
  constexpr size_t kMaxParts = 1024;  // IOV_MAX
  while (pending_ > 0) {
    end_copying();
    std::array<iovec, kMaxParts> vec;
    const OutboundQueue& q = *queue_;
    const size_t count = std::min(q.parts.size() - q.head, kMaxParts);
    size_t sum = 0;
    for (size_t i = 0; i < count; ++i) {
      const OutboundPart& part = q.parts[q.head + i];
      vec[i] = {const_cast<char*>(part.data), part.size};
      sum += part.size;
    }
    const size_t taken = stream.write({vec.data(), count});
    consume(taken, pool);
    if (taken < sum) return false;
  }
  return true;
}

void Outbound::consume(size_t taken, ChunkPool& pool) {
  end_copying();  // of text that was added during the write
  OutboundQueue& q = *queue_;
  pending_ -= taken;
  q.marked -= std::min(taken, q.marked);
  while (taken > 0) {
    OutboundPart& part = q.parts[q.head];
    if (taken < part.size) {
      part.data += taken;
      part.size -= static_cast<uint32_t>(taken);
      break;
    }
    taken -= part.size;
    if (part.chunk != nullptr) {
      if (--part.chunk->parts == 0 && part.chunk != q.open) pool.give(part.chunk);
    } else {
      part.slab.reset();
      q.pins.bytes -= part.pins;
    }
    ++q.head;
  }
  if (pending_ == 0) {
    clear(pool);
  } else if (q.head > 1024 && q.head * 2 > q.parts.size()) {
    q.parts.erase(q.parts.begin(), q.parts.begin() + static_cast<std::ptrdiff_t>(q.head));
    q.head = 0;
  }
}

size_t Outbound::memory(const std::byte*& last_slab) const {
  if (queue_ == nullptr) return 0;
  size_t bytes = queue_->parts.capacity() * sizeof(OutboundPart);
  const Chunk* last_chunk = nullptr;
  for (size_t at = queue_->head; at < queue_->parts.size(); ++at) {
    const OutboundPart& part = queue_->parts[at];
    if (part.chunk != nullptr) {
      if (std::exchange(last_chunk, part.chunk) != part.chunk) bytes += part.chunk->capacity;
    } else if (std::exchange(last_slab, part.slab.bytes()) != part.slab.bytes()) {
      bytes += part.slab.capacity();
    }
  }
  return bytes;
}

void Outbound::clear(ChunkPool& pool) {
  pending_ = 0;
  cursor_ = chunk_end_ = nullptr;
  if (queue_ == nullptr) return;
  OutboundQueue& q = *queue_;
  for (size_t i = q.head; i < q.parts.size(); ++i) {
    Chunk* chunk = q.parts[i].chunk;
    if (chunk != nullptr && --chunk->parts == 0 && chunk != q.open) pool.give(chunk);
  }
  if (q.open != nullptr) pool.give(q.open);
  pool.give_queue(std::move(queue_));
}

}  // namespace pipit
