// MemoryLedger: what holds the memory of one server, by kind, and how near that is to `memory_limit`.
//
// Any thread may use it, without a lock. It counts with and without a limit. Sizes are bytes as the allocator hands them
// out. A holder reports through a MemoryCharge, so that a message costs no atomic operation.
#pragma once
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/store/memory_owner.h"
#include "server/memory/shares.h"
#include "transport/slab.h"

namespace pipit {

using js::store::kMemoryKinds;
using js::store::MemoryCharge;
using js::store::MemoryHolding;
using js::store::MemoryKind;
using js::store::MemoryOwner;
using js::store::MemoryPressure;

// The name of the enumerator, for JSON keys and labels of metrics.
std::string_view name_of(MemoryKind kind);
// "12.5 MB"
std::string megabytes_text(uint64_t bytes);

struct MemorySnapshot {
  uint64_t limit = 0;                          // 0: none
  std::array<uint64_t, kMemoryKinds> bytes{};  // by MemoryKind
  uint64_t total = 0;
  MemoryPressure pressure = MemoryPressure::none;
  // When the limit last made the server close a client or refuse to grow, as Unix time; 0: never. While `pressure` is
  // at_limit, the limit is reached whatever this time is.
  int64_t reached_ns = 0;
  MemoryKind largest = MemoryKind::other;  // the largest holder at that time
  uint64_t largest_bytes = 0;
  uint64_t closed_clients = 0,
           refusals = 0;  // since the start; refusals of connections and subscriptions
};

// The bytes in the call queues of all clients in the process. Those may outlive the server, so they share it.
struct CallBudget {
  int64_t most = 0;
  std::atomic<int64_t> used{0};
};

class MemoryLedger {
 public:
  // `limit` 0: none.
  explicit MemoryLedger(uint64_t limit);

  // Options::memory_limit, or what the binary has inherited from its control group; 0: none. It never changes.
  uint64_t limit() const { return use_->limit; }
  // near_limit: caches shrink. at_limit: also, what would make memory grow is refused. Buffers alone never cause
  // at_limit, because the server closes the clients that hold them. Cheap enough for each message.
  MemoryPressure pressure() const { return use_->pressure.load(std::memory_order_relaxed); }
  // For js::Settings::memory.
  const std::shared_ptr<js::store::MemoryUse>& jetstream() const { return use_; }
  // For a MemoryCharge without an owner.
  operator js::store::MemoryUse&() const { return *use_; }  // NOLINT(google-explicit-constructor)
  // See the constructor of MemoryOwner.
  std::shared_ptr<MemoryOwner> new_owner(std::string_view account, std::string name) const;
  // Null without a limit.
  const std::shared_ptr<CallBudget>& call_budget() const { return call_budget_; }

  // One atomic operation; `bytes` may be negative.
  void add(MemoryKind kind, int64_t bytes) {
    gauge(kind).fetch_add(bytes, std::memory_order_relaxed);
  }
  uint64_t bytes_of(MemoryKind kind) const;
  MemorySnapshot snapshot() const;

  // The rest is for the parts that keep the limit.
  MemoryShares shares() const { return {limit()}; }
  // Counts the slabs of a pool as buffers. Call it before other threads use the ledger.
  void add_slabs(const net::SlabSource& slabs) { slabs_.push_back(slabs); }
  // Of all kinds except MemoryKind::other.
  uint64_t reported_bytes() const;
  // Sets MemoryKind::other to a measured size, but to at least kMemoryAtRest.
  void set_unreported(int64_t bytes);
  // Only the binary can weigh the process. Its function may call set_unreported(), and may wait for the locks of malloc.
  using Weigh = void (*)(MemoryLedger&);
  void weigh_process_by(Weigh weigh) { weigh_.store(weigh, std::memory_order_relaxed); }
  void weigh_process() {
    if (const Weigh weigh = weigh_.load(std::memory_order_relaxed)) weigh(*this);
  }
  MemoryPressure update_pressure();
  // With a limit: by how many bytes buffers exceed what it leaves them. Negative: they have room.
  int64_t excess() const;
  // With a limit: the bytes that messages may take while they arrive. They and the writes that wait for the disk share
  // less than half of the free memory, because a message may take twice its size as a write.
  uint64_t upload_room() const;
  // With a limit: whether there is room for more connections and subscriptions.
  bool admits_clients() const;
  // A few connections may be opened without that room, so that an operator can delete. False: all of them are in use.
  bool take_reserved_connection();
  void return_reserved_connection() {
    reserved_connections_.fetch_sub(1, std::memory_order_relaxed);
  }
  // For MemorySnapshot. True: the limit was not reached in the minute before.
  bool note_reached(int64_t unix_ns);
  void count_closed_client() { closed_clients_.fetch_add(1, std::memory_order_relaxed); }
  void count_refusal() { refusals_.fetch_add(1, std::memory_order_relaxed); }

 private:
  std::atomic<int64_t>& gauge(MemoryKind kind) const { return use_->gauge(kind); }
  // Of the kinds from `first` to `last`.
  uint64_t sum_of(MemoryKind first, MemoryKind last) const;
  // Of all kinds except buffers.
  uint64_t firm_bytes() const;

  const std::shared_ptr<js::store::MemoryUse> use_;
  std::shared_ptr<CallBudget> call_budget_;
  std::vector<net::SlabSource> slabs_;
  std::atomic<Weigh> weigh_{nullptr};
  std::atomic<int64_t> reached_ns_{0};
  std::atomic<uint64_t> largest_{0};  // its bytes, times kMemoryKinds, plus its kind
  std::atomic<uint64_t> closed_clients_{0}, refusals_{0};
  std::atomic<uint32_t> reserved_connections_{0};  // in use
};

}  // namespace pipit
