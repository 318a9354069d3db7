// ThreadOwner: asserts that no other thread uses an object while one thread runs it. Without a Claim, such as before the
// start and after the stop, any thread passes. With NDEBUG it does nothing.
#pragma once
#include <atomic>
#include <thread>

#include "pipit/result.h"

namespace pipit {

class ThreadOwner {
 public:
  // Makes the calling thread the owner while it exists. Claims of one thread may nest.
  class Claim {
   public:
    explicit Claim(ThreadOwner& owner) : owner_(owner) {
      PIPIT_ASSERT(owner_.allows_caller());
      if (kChecks) before_ = owner_.thread_.exchange(std::this_thread::get_id(), kOrder);
    }
    ~Claim() {
      if (kChecks) owner_.thread_.store(before_, kOrder);
    }
    Claim(const Claim&) = delete;

   private:
    ThreadOwner& owner_;
    std::thread::id before_;
  };

  // [any thread] False while another thread has a Claim.
  [[gnu::noinline]] bool allows_caller() const {
    const std::thread::id owner = thread_.load(kOrder);
    return owner == std::thread::id() || owner == std::this_thread::get_id();
  }

#ifdef NDEBUG
  static constexpr bool kChecks = false;
#else
  static constexpr bool kChecks = true;
#endif

 private:
  // A stronger order would hide races from ThreadSanitizer.
  static constexpr std::memory_order kOrder = std::memory_order_relaxed;
  std::atomic<std::thread::id> thread_{};
};

}  // namespace pipit
