// FairMutex: a mutex for data that short calls and long questions share. A long question gives way now
// and then, and goes on behind everybody who waits by then. With a std::mutex the thread that has just
// released it would take it again before any other has woken up.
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

  // For who holds it: lets others have it, and takes it again.
  void give_way() {
    PIPIT_ASSERT(is_held_by_caller());
    unlock();
    given_way_.fetch_add(1, std::memory_order_relaxed);
    queue();
  }
  // How often that was, so that tests can count what is done in between.
  uint64_t given_way() const { return given_way_.load(std::memory_order_relaxed); }

 private:
  // Whoever waits for `held_` holds `next_`, so only one thread waits there at a time and nobody who
  // gives way overtakes it.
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
