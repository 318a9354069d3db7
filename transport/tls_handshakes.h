// TlsHandshakes: the threads on which TLS handshakes run, so that none costs a reactor its
// milliseconds; and the bound on how many run at a time.
//
// A handshake takes a Place before its first step and gives it back when it is over, however it
// ends. Each costs some 37 KiB while it lasts, so there are kMaxPending places; who finds none
// waits in line, unread, as long as its own deadline lets it. Threads start with the first step.
// Outlives every Place.
#pragma once
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <utility>

#include "transport/worker_pool.h"

namespace pipit::net {

class TlsHandshakes {
 public:
  static constexpr size_t kMaxPending = 2048;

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
  using Admitted = std::function<void(Place)>;

  explicit TlsHandshakes(unsigned threads, size_t max_pending = kMaxPending)
      : free_(max_pending), pool_(threads) {}
  ~TlsHandshakes() { stop(); }
  TlsHandshakes(const TlsHandshakes&) = delete;

  // All from any thread. `admitted` is called at once, or later on the thread that gave back a
  // place; it must not block and not call back.
  void enter(Admitted admitted);
  // False: there is no thread for it, nor can one be started, so `step` is dropped.
  [[nodiscard]] bool run(std::function<void()> step) { return pool_.try_post(std::move(step)); }
  // Forgets the steps and the line; returns when no step runs. Then nothing starts any more.
  void stop();

 private:
  void leave();

  std::mutex mutex_;
  std::deque<Admitted> line_;
  size_t free_;
  bool stopping_ = false;
  WorkerPool pool_;
};

}  // namespace pipit::net
