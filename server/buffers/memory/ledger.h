// MemoryLedger: the server's view of its budget (MemoryUse). It reports what uses memory and how
// close the total is to `memory_limit`, and holds the owners that belong to no single part. It
// informs the log and health when the limit closes a client or rejects a request.
//
// Any thread may use it. It counts with and without a limit. Sizes are bytes as the allocator hands them out.
#pragma once
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/buffers/budget/memory_owner.h"
#include "server/buffers/memory/estimates.h"
#include "transport/slab.h"

namespace pipit {

// The name of the enumerator, for JSON keys and labels of metrics.
std::string_view name_of(MemoryKind kind);
// "12.5 MB"
std::string megabytes_text(uint64_t bytes);

struct MemorySnapshot {
  uint64_t limit = 0;                          // 0: none
  std::array<uint64_t, kMemoryKinds> bytes{};  // by MemoryKind
  uint64_t total = 0;
  uint64_t free = 0;                            // MemoryUse::free_bytes(); 0 without a limit
  std::vector<MemoryHolding> owners, accounts;  // the largest, in descending order
  MemoryPressure pressure = MemoryPressure::none;
  // When the limit last made the server close a client or refuse to grow, as Unix time; 0: never. While `pressure` is
  // at_limit, the limit is reached whatever this time is.
  int64_t reached_ns = 0;
  MemoryKind largest = MemoryKind::other;  // the largest holder at that time
  uint64_t largest_bytes = 0;
  // The latest refusal; empty if there was none since the limit was last reached.
  std::string refusal;
  uint64_t closed_clients = 0, refusals = 0;  // since the start

  // `stream "A" with 20.0 MB, client 7 with 1.5 MB, and account "B" with 21.5 MB in all`; empty: no owner is large.
  std::string owners_text() const;
};

// The bytes in the call queues of all in-process clients. These clients may outlive the server, so
// they share ownership of this object.
struct CallBudget {
  int64_t most = 0;
  std::atomic<int64_t> used{0};
};

class MemoryLedger {
 public:
  // A `limit` of 0 means no limit. `log` receives warnings on any thread, and may be null.
  explicit MemoryLedger(uint64_t limit, std::function<void(const std::string&)> log = nullptr);
  ~MemoryLedger();
  MemoryLedger(const MemoryLedger&) = delete;

  // Options::memory_limit, or what the binary has inherited from its control group; 0: none. It never changes.
  uint64_t limit() const { return use_->limit; }
  // Cheap enough for each message.
  MemoryPressure pressure() const { return use_->pressure.load(std::memory_order_relaxed); }
  // For js::Settings::memory.
  const std::shared_ptr<MemoryUse>& jetstream() const { return use_; }
  // For a MemoryCharge without an owner.
  operator MemoryUse&() const { return *use_; }  // NOLINT(google-explicit-constructor)
  // See the constructor of MemoryOwner.
  std::shared_ptr<MemoryOwner> new_owner(std::string_view account, std::string name) const;
  // All connections of a user get the same owner, as long as one of them holds a reference.
  std::shared_ptr<MemoryOwner> owner_of_user(std::string_view account, std::string_view identity);
  // The owners of unauthenticated connections and of incomplete HTTP request headers.
  const std::shared_ptr<MemoryOwner>& arrivals() const { return arrivals_; }
  const std::shared_ptr<MemoryOwner>& request_heads() const { return request_heads_; }
  // Null without a limit.
  const std::shared_ptr<CallBudget>& call_budget() const { return call_budget_; }

  uint64_t bytes_of(MemoryKind kind) const;
  MemorySnapshot snapshot() const;

  // The remaining functions are for the code that enforces the limit. This one counts a pool's
  // slabs as buffers; call it before other threads use the ledger.
  void add_slabs(const net::SlabSource& slabs) { slabs_.push_back(slabs); }
  // The total of all kinds except MemoryKind::other.
  uint64_t reported_bytes() const;
  // Sets MemoryKind::other to a measured size, but to at least kMemoryAtRest.
  void set_unreported(int64_t bytes);
  // Only the standalone binary can measure the process's memory. Its function may call
  // set_unreported(), and may block on malloc's locks.
  using Weigh = void (*)(MemoryLedger&);
  void weigh_process_by(Weigh weigh) { weigh_.store(weigh, std::memory_order_relaxed); }
  void weigh_process() {
    if (const Weigh weigh = weigh_.load(std::memory_order_relaxed)) weigh(*this);
  }
  MemoryPressure update_pressure();
  // With a limit: clients are closed when all memory exceeds this.
  uint64_t ceiling() const;
  // With a limit: the memory available to buffers, and the bytes by which they exceed it. The
  // excess is negative while they fit.
  uint64_t buffer_room() const;
  int64_t excess() const;
  // With a limit: the memory available to buffers even if none is free.
  uint64_t least_buffer_room() const;
  // With a limit: the bytes that messages may take while they arrive. They and the writes that wait for the disk share
  // less than half of the free memory, because a message may take twice its size as a write.
  uint64_t upload_room() const;
  // A few connections are allowed without free memory, so that an operator can delete data. Returns
  // false if all of them are in use.
  bool take_reserved_connection();
  void return_reserved_connection() {
    reserved_connections_.fetch_sub(1, std::memory_order_relaxed);
  }
  // Records for the log and MemorySnapshot that the limit has affected a client, or that no memory
  // is free. MemoryOwner::refuse() calls it.
  void note_reached();
  void count_closed_client() { closed_clients_.fetch_add(1, std::memory_order_relaxed); }

 private:
  std::atomic<int64_t>& gauge(MemoryKind kind) const { return use_->gauge(kind); }
  // The total of the kinds from `first` to `last`.
  uint64_t sum_of(MemoryKind first, MemoryKind last) const;
  void on_refusal(const std::string& text);

  const std::shared_ptr<MemoryUse> use_;
  const std::function<void(const std::string&)> log_;
  std::shared_ptr<MemoryOwner> arrivals_, request_heads_;
  std::shared_ptr<CallBudget> call_budget_;
  std::vector<net::SlabSource> slabs_;
  std::atomic<Weigh> weigh_{nullptr};
  std::atomic<int64_t> reached_ns_{0};  // by the monotonic clock
  std::atomic<uint64_t> largest_{0};    // its bytes, times kMemoryKinds, plus its kind
  std::atomic<uint64_t> closed_clients_{0}, refusals_{0};
  std::atomic<uint32_t> reserved_connections_{0};  // in use

  mutable std::mutex mutex_;  // guards the members below
  std::unordered_map<std::string, std::weak_ptr<MemoryOwner>> users_;
  size_t swept_users_ = 0;  // the number of entries after the last removal of unused ones
  std::string refusal_;
  int64_t next_refusal_line_ns_ = 0;
};

}  // namespace pipit
