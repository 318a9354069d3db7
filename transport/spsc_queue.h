// SpscQueue: a queue without a bound between exactly one producer thread and one consumer thread.
//
// It is a list of chunks. The consumer returns emptied chunks to the producer, so a queue in steady
// use allocates nothing. After a burst it keeps at most 2 * kKept empty chunks. Callers enforce a
// bound by checking its length.
//
// I1  tail_ is written by the producer only, taken_ by the consumer only.
// I2  A slot is filled, and the next chunk linked, before the tail_ that covers it is published
//     (release); the consumer loads tail_ with acquire before it touches either.
// I3  push() only stages: nothing is visible before publish().
// I4  A producer that finds the queue too long says so in awaited_, then looks at taken_ once more;
//     the consumer shows its taken_, then looks at awaited_; all seq_cst, so one of them notices the
//     other.
// I5  The consumer touches no chunk while the queue is empty. So once taken_ covers all items, the
//     producer may free the last chunk too, and set read_ with its next item.
#pragma once
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <utility>

#include "pipit/result.h"
#include "transport/cache_line.h"

namespace pipit::net {

template <class T>
class SpscQueue {
 public:
  SpscQueue() = default;
  SpscQueue(const SpscQueue&) = delete;
  // No other thread may use the queue during destruction.
  ~SpscQueue() {
    free_all(read_);
    free_all(spare_);
    free_all(returned_.load(std::memory_order_acquire));
  }

  // [producer] The item's place, valid until the consumer has taken it.
  T& push(T&& item) {
    return push_result_of([&item] { return std::move(item); });
  }
  // [producer] The same for the item that `make` returns, which is built in its place.
  template <class Make>
  T& push_result_of(const Make& make) {
    if (write_ == nullptr) [[unlikely]]
      read_ = write_ = take_chunk();  // I5
    // The item that was there owns nothing. Its destructor would fetch it from the consumer's core.
    T& slot = *new (&write_->items[staged_ % kChunk]) T(make());
    // Linked now, not with the next item: the consumer moves on once it has taken the last one.
    if (++staged_ % kChunk == 0) write_ = write_->next = take_chunk();
    return slot;
  }
  // [producer] Makes the pushed items visible to the consumer.
  void publish() { tail_.store(staged_, std::memory_order_release); }  // I2
  // [producer] Items that publish() would show.
  uint64_t staged() const { return staged_ - tail_.load(std::memory_order_relaxed); }
  // [producer] True if more than `count` items are queued, including staged ones. Popped items
  // count until the consumer calls give_room().
  bool longer_than(uint64_t count) {
    if (staged_ - taken_seen_ <= count) return false;
    taken_seen_ = taken_.load(std::memory_order_seq_cst);  // I4
    return staged_ - taken_seen_ > count;
  }
  // [producer] Like longer_than(). If it returns true, so does the next give_room().
  bool await_room(uint64_t count) {
    awaited_.store(true, std::memory_order_seq_cst);  // I4
    return longer_than(count);
  }
  // [producer] Frees the chunks that hold no item. Returns true if no chunk is left, which is the case once
  // give_room() has reported all items as taken.
  bool free_spares() {
    const bool is_empty = !longer_than(0);
    free_all(std::exchange(spare_, nullptr));
    free_all(returned_.exchange(nullptr, std::memory_order_acquire));
    if (is_empty) {  // I5
      free_all(write_);
      read_ = write_ = nullptr;
    }
    return is_empty;
  }

  // [consumer] True if no published item is waiting.
  bool empty() const { return popped_ == tail_.load(std::memory_order_acquire); }  // I2
  // [consumer] The number of items that can be taken.
  uint64_t available() {
    tail_seen_ = tail_.load(std::memory_order_acquire);  // I2
    return tail_seen_ - popped_;
  }
  // [consumer] The oldest item, or null. Valid until pop().
  T* front() {
    if (popped_ == tail_seen_) {
      tail_seen_ = tail_.load(std::memory_order_acquire);  // I2
      if (popped_ == tail_seen_) return nullptr;
    }
    return &read_->items[popped_ % kChunk];
  }
  // [consumer] Requires: front() gave an item.
  void pop() {
    PIPIT_ASSERT(popped_ != tail_seen_);
    T* const item = &read_->items[popped_ % kChunk];
    std::destroy_at(item);
    new (item) T;
    pop_emptied();
  }
  // [consumer] The same for an item that owns nothing. It is not written to, so its cache lines change cores less often.
  void pop_emptied() {
    if (++popped_ % kChunk == 0) give_back(std::exchange(read_, read_->next));
  }
  // [consumer] Items taken since the last give_room().
  uint64_t untold() const { return popped_ - taken_.load(std::memory_order_relaxed); }
  // [consumer] Reports the popped items. Returns true if the caller must wake the waiting producer.
  bool give_room() {
    taken_.store(popped_, std::memory_order_seq_cst);  // I4
    return awaited_.load(std::memory_order_seq_cst) &&
           awaited_.exchange(false, std::memory_order_relaxed);
  }

 private:
  static constexpr uint64_t kChunk = 32;
  // The most empty chunks that are kept for the producer; the consumer frees the others.
  static constexpr uint32_t kKept = 64;

  struct Chunk {
    std::array<T, kChunk> items;
    Chunk* next = nullptr;
  };

  static void free_all(Chunk* chunk) {
    while (chunk != nullptr) delete std::exchange(chunk, chunk->next);
  }
  [[gnu::noinline]] Chunk* take_chunk() {
    if (spare_ == nullptr) spare_ = returned_.exchange(nullptr, std::memory_order_acquire);
    if (spare_ == nullptr) return new Chunk;
    Chunk* const chunk = std::exchange(spare_, spare_->next);
    chunk->next = nullptr;
    return chunk;
  }
  // The producer takes all of them at once, so no chunk can come back between load and exchange.
  void give_back(Chunk* chunk) {
    chunk->next = returned_.load(std::memory_order_relaxed);
    if (chunk->next == nullptr) returned_count_ = 0;
    if (returned_count_ == kKept) {
      delete chunk;
      return;
    }
    ++returned_count_;
    while (!returned_.compare_exchange_weak(chunk->next, chunk, std::memory_order_release,
                                            std::memory_order_relaxed)) {
    }
  }

  alignas(kCacheLine) std::atomic<uint64_t> tail_{0};
  // The producer's:
  uint64_t staged_ = 0, taken_seen_ = 0;
  Chunk* write_ = nullptr;  // null: the queue has no chunk
  Chunk* spare_ = nullptr;
  alignas(kCacheLine) std::atomic<uint64_t> taken_{0};
  // The consumer's:
  uint64_t popped_ = 0, tail_seen_ = 0;
  Chunk* read_ = nullptr;
  uint32_t returned_count_ = 0;  // chunks in returned_, unless the producer has taken them
  alignas(kCacheLine) std::atomic<bool> awaited_{false};
  std::atomic<Chunk*> returned_{nullptr};
};

}  // namespace pipit::net
