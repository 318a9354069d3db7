// MemoryUse: the one budget of a server's memory: how much each kind holds, and how much is free for owners to grow.
//
// The server and JetStream share it. Any thread may use it. It counts with and without a limit. All sizes are bytes, as
// the allocator hands them out. Holders report through a MemoryCharge, and ask their MemoryOwner before they grow.
#pragma once
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace pipit {

class MemoryOwner;

// The `store_dir` of a store that keeps its files in memory.
inline constexpr std::string_view kNoDisk = ":memory:";
// The name of that store's MemoryOwner.
inline constexpr const char* kNoDiskOwner = "the store in memory";

// The bytes of each kind reduce the free memory, unless its comment says otherwise.
enum class MemoryKind : uint8_t {
  buffers,         // messages that wait for connections or are being received; count as free
  connections,     // connection, TLS and login state, and incomplete request headers
  subscriptions,   // including presence and history readers
  mqtt,            // sessions, their queues, and retained messages
  outbox,          // messages being forwarded to a hub; in transit
  monitoring,      // answers that are being built or sent; in transit
  store_caches,    // data that can be read from disk again; counts as free
  store_indexes,   // the in-memory indexes of file streams
  store_writes,    // pending disk writes; in transit
  memory_streams,  // stored messages, including overhead
  consumers,       // consumer state, mostly unacknowledged messages
  other,  // the server at rest; in the binary, all anonymous memory that no other kind explains
  // Monitoring does not list the kinds from here on.
  match_caches,  // shown among subscriptions; count as free
  read_ahead,    // messages that consumers can read again; shown among store_caches; count as free
  link_buffers,  // the part of `buffers` that waits for links, and so is not free
  attributed,    // counts for its owner only, because another kind has these bytes already
};
inline constexpr size_t kMemoryKinds = static_cast<size_t>(MemoryKind::other) + 1;  // the listed

enum class MemoryPressure : uint8_t {
  none,
  near_limit,  // caches shrink to their smallest size
  at_limit,    // as near_limit, and no memory is free
};

// The bytes of an owner, or of all owners in an account.
struct MemoryHolding {
  std::string owner;  // empty: the whole account
  std::string account;
  uint64_t bytes = 0;

  // `stream "ORDERS" in account "SHOP"`, or `account "SHOP"`.
  std::string name() const;
};

class MemoryUse {
 public:
  // ---- Set before other threads use it.
  uint64_t limit = 0;  // of the whole server; 0: none
  // [any thread] Gets the text of each MemoryOwner::refuse(). Its caller may hold locks. May be null.
  std::function<void(const std::string& text)> on_refusal;

  // Written by the server.
  std::atomic<MemoryPressure> pressure{MemoryPressure::none};

  std::atomic<int64_t>& gauge(MemoryKind kind) { return gauges_[static_cast<size_t>(kind)]; }
  uint64_t bytes_of(MemoryKind kind) const {
    const int64_t bytes = gauges_[static_cast<size_t>(kind)].load(std::memory_order_relaxed);
    return bytes > 0 ? static_cast<uint64_t>(bytes) : 0;
  }
  // The limit, minus an eighth for messages in transit, minus all memory that cannot be released
  // immediately. Requires a limit.
  uint64_t free_bytes() const;
  // Both take a lock, and sort by descending size. Owners below 64 KiB are omitted.
  std::vector<MemoryHolding> largest_owners(size_t count) const;
  std::vector<MemoryHolding> largest_accounts(size_t count) const;

 private:
  friend class MemoryOwner;
  static constexpr uint32_t kLargeOwner = 64 << 10;
  using Accounts = std::map<std::string, std::atomic<int64_t>, std::less<>>;

  std::array<std::atomic<int64_t>, static_cast<size_t>(MemoryKind::attributed) + 1> gauges_{};
  mutable std::mutex mutex_;  // guards the members below; no callback runs under it
  Accounts accounts_;         // bytes per account; entries are never removed
  std::set<const MemoryOwner*> large_owners_;
};

}  // namespace pipit
