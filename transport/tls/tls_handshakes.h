// TlsHandshakes: runs the steps of TLS handshakes on threads of its own, because a signature would block a reactor for
// milliseconds. It also decides their order, so that handshakes still finish under overload:
//
// - Steps after the signature come first. Their expensive work is done, and would be lost at a timeout.
// - The other steps run in the order of their arrival. But while the oldest has waited for kOverloaded, the newest runs first:
//   a peer that has waited long would give up soon after its signature.
//
// A handshake needs about 37 KiB from its first step on, so that step waits for one of kMaxPending places. The queue has no
// limit of its own: each connection has at most one step in it, and cancels that when it ends. Threads start on demand.
// Any thread may call it. It outlives every Place.
#pragma once
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "transport/worker_pool.h"

namespace pipit::net {

class TlsHandshakes {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr size_t kMaxPending = 2048;
  static constexpr std::chrono::milliseconds kOverloaded{250};

  class Place {
   public:
    Place() = default;
    Place(Place&& other) noexcept : home_(std::exchange(other.home_, nullptr)) {}
    Place& operator=(Place&& other) noexcept {
      std::swap(home_, other.home_);
      return *this;
    }
    ~Place() {
      if (home_ != nullptr) home_->leave();
    }
    explicit operator bool() const { return home_ != nullptr; }

   private:
    friend class TlsHandshakes;
    explicit Place(TlsHandshakes* home) : home_(home) {}
    TlsHandshakes* home_ = nullptr;
  };

  enum class Stage : uint8_t {
    first,
    before_signature,  // the hello was incomplete, or the server has asked for another one
    after_signature,
  };
  // Called without a lock held. Only a step of Stage::first gets a Place, which its handshake keeps until it ends.
  using Step = std::function<void(Place)>;
  struct Ticket {
    Stage stage;
    uint64_t number;
  };

  // `niceness`: as for WorkerPool.
  explicit TlsHandshakes(unsigned threads, size_t max_pending = kMaxPending, int niceness = 0)
      : max_runners_(threads), free_(max_pending), pool_(threads, niceness) {}
  ~TlsHandshakes() { stop(); }
  TlsHandshakes(const TlsHandshakes&) = delete;

  // Queues `step`, which has been ready since `since`. Returns nullopt, and drops it, if there is no thread and none can be
  // started.
  [[nodiscard]] std::optional<Ticket> run(Stage stage, Step step,
                                          Clock::time_point since = Clock::now());
  // Drops the step, unless it has begun.
  void cancel(Ticket ticket);
  // Drops the waiting steps, and returns when none runs. Later steps are dropped without an error.
  void stop();

 private:
  struct Waiting {
    Clock::time_point since;
    Step step;
  };
  using Queue = std::map<uint64_t, Waiting>;  // by the number of the ticket

  Queue& queue_of(Stage stage) { return queues_[static_cast<size_t>(stage)]; }
  std::optional<Ticket> choose();
  void add_runner();
  void run_steps();
  void leave();

  const size_t max_runners_;
  std::mutex
      mutex_;  // protects the members below. A step may own a Place, so it is destroyed without the lock
  std::array<Queue, 3> queues_;
  uint64_t last_number_ = 0;
  size_t runners_ = 0;  // calls of run_steps() that are posted or running
  size_t free_;         // places
  bool stopping_ = false;
  WorkerPool pool_;
};

}  // namespace pipit::net
