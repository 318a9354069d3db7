// OpenBatches: how many batches of one kind all streams of a server have open, which is bounded.
// Counted by whoever opens and closes them, on any thread.
#pragma once
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>

namespace pipit::js {

// What the configuration says of batches. 0 or less: the default of each kind.
struct BatchLimits {
  int64_t per_stream = 0, total = 0;  // open batches
  int64_t messages = 0;               // of an atomic batch
  int64_t idle_ns = 0;                // between two messages
};

class OpenBatches {
 public:
  explicit OpenBatches(uint64_t usual_max) : usual_max_(usual_max) {}

  // Batches that are open already stay.
  void set_limits(const BatchLimits& limits) {
    per_stream_ = limits.per_stream;
    total_ = limits.total;
    messages_ = limits.messages;
    idle_ns_ = std::min(limits.idle_ns, INT64_MAX / 4);  // it is added to a time
  }
  uint64_t messages_max() const { return given_or(messages_, 1000); }
  int64_t idle_ns() const { return static_cast<int64_t>(given_or(idle_ns_, 10'000'000'000)); }

  // One more in a stream that has `in_stream`. False: the stream or the server has as many as it may.
  bool add(uint64_t in_stream, uint64_t usual_per_stream) {
    if (in_stream >= given_or(per_stream_, usual_per_stream)) return false;
    if (count_.fetch_add(1, std::memory_order_relaxed) < given_or(total_, usual_max_)) return true;
    remove();
    return false;
  }
  void remove() { count_.fetch_sub(1, std::memory_order_relaxed); }
  uint64_t count() const { return count_.load(std::memory_order_relaxed); }

 private:
  static uint64_t given_or(const std::atomic<int64_t>& limit, uint64_t usual) {
    const int64_t given = limit.load(std::memory_order_relaxed);
    return given > 0 ? static_cast<uint64_t>(given) : usual;
  }

  std::atomic<uint64_t> count_{0};
  const uint64_t usual_max_;
  std::atomic<int64_t> per_stream_{0}, total_{0}, messages_{0}, idle_ns_{0};  // see BatchLimits
};

// Of a server; the defaults are nats-server's.
struct ServerBatches {
  OpenBatches atomic{1000}, fast{50'000};
  // Held from the check of the limits until a group of messages is appended, so that groups on different reactors do not
  // each take the same room.
  std::mutex storing;
};

}  // namespace pipit::js
