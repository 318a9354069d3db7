// MemoryShare: the part of `memory_limit` that one kind of MQTT's data may take, in all accounts together. Its bytes are in
// the server's ledger, also without a limit. Any thread.
#pragma once
#include <atomic>
#include <cstdint>
#include <memory>

#include "server/memory/ledger.h"

namespace pipit::mqtt {

class MemoryShare {
 public:
  // The bytes of one account. One thread at a time. The share learns of them in steps.
  class Charge {
   public:
    explicit Charge(MemoryShare& share) : share_(share) {}
    Charge(const Charge&) = delete;
    ~Charge() { share_.add(-reported_); }

    // `bytes` may be negative.
    void add(int64_t bytes);
    int64_t bytes() const { return bytes_; }
    MemoryShare& share() const { return share_; }

   private:
    MemoryShare& share_;
    int64_t bytes_ = 0, reported_ = 0;
  };

  // The bytes of one object, until it is destroyed. Any thread.
  class Lease {
   public:
    Lease() = default;
    Lease(MemoryShare& share, int64_t bytes) : share_(&share, {bytes}) { share.add(bytes); }

   private:
    struct Return {
      int64_t bytes;
      void operator()(MemoryShare* share) const { share->add(-bytes); }
    };
    std::unique_ptr<MemoryShare, Return> share_;
  };

  // The share is the limit divided by `divisor`.
  MemoryShare(MemoryLedger& ledger, int divisor);

  // INT64_MAX without a limit.
  int64_t most() const { return most_; }
  int64_t used() const { return used_.load(std::memory_order_relaxed); }
  // The bytes that may be added now; negative if the share is exceeded. While the whole server is at its limit, it grows to
  // no more than an eighth of most(), so that other holders do not stop MQTT completely.
  int64_t room() const;
  // For health: something was dropped or refused for lack of room.
  void note_reached() const;

 private:
  void add(int64_t bytes);

  MemoryLedger& ledger_;
  const int64_t most_;
  std::atomic<int64_t> used_{0};
};

// How many bytes of one publisher may be on their way to the disk.
uint32_t bytes_in_transit(const MemoryLedger& ledger);

struct MemoryShares {
  explicit MemoryShares(MemoryLedger& ledger)
      : sessions(ledger, 4),
        queues(ledger, 4),
        retained(ledger, 8),
        received(ledger, 4),
        retried(ledger, 8) {}
  MemoryShare sessions, queues, retained;
  MemoryShare received;  // messages with QoS 2 that wait for their PUBREL
  MemoryShare retried;   // messages that wait for room in the store
};

}  // namespace pipit::mqtt
