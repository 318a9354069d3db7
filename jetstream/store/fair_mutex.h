// FairMutex: a mutex that short calls share with long queries. A long query yields periodically,
// and resumes after the waiting threads. With a std::mutex, the yielding thread would relock before
// any other thread wakes.
#pragma once
#include <atomic>
#include <cstdint>
#include <mutex>
#include <thread>
#include "pipit/result.h"

namespace pipit::js::store {

class FairMutex {
 public:
  // Requires: the caller does not hold it.
  void lock() {
    PIPIT_ASSERT(!is_held_by_caller());
    if (!try_lock()) queue();
  }
  bool try_lock() {
    if (!held_.try_lock()) return false;
    note_holder(true);
    return true;
  }
  void unlock() {
    note_holder(false);
    held_.unlock();
  }
  // Only for assertions: builds without them do not record the holder.
  [[gnu::noinline]] bool is_held_by_caller() const {
    return holder_.load(std::memory_order_relaxed) == std::this_thread::get_id();
  }

  // The holder calls this to let waiting threads run. It returns with the mutex locked.
  void give_way() {
    PIPIT_ASSERT(is_held_by_caller());
    unlock();
    given_way_.fetch_add(1, std::memory_order_relaxed);
    queue();
  }
  // The number of give_way() calls, by which tests measure the work between them.
  uint64_t given_way() const { return given_way_.load(std::memory_order_relaxed); }

 private:
  // A thread holds `next_` while it waits for `held_`, so a yielding thread cannot overtake it.
  void queue() {
    const std::lock_guard next(next_);
    held_.lock();
    note_holder(true);
  }
  // A stronger memory order would hide races from ThreadSanitizer.
  void note_holder([[maybe_unused]] bool is_caller) {
#ifndef NDEBUG
    holder_.store(is_caller ? std::this_thread::get_id() : std::thread::id(),
                  std::memory_order_relaxed);
#endif
  }

  std::mutex next_, held_;
  std::atomic<std::thread::id> holder_{};
  std::atomic<uint64_t> given_way_{0};
};

}  // namespace pipit::js::store
