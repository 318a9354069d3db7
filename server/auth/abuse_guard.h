// AbuseGuard keeps the counters for per-address and per-user limits, such as
// Options::max_connections_per_address. Admission queries it and enforces the limits. One per
// server, used only if a limit is set.
//
// Any thread. Each table has a lock, which is taken when a client connects, fails to log in or
// disconnects. A message costs one compare-and-swap on its user's bucket.
#pragma once
#include <array>
#include <atomic>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "pipit/options.h"
#include "server/accounts/abuse_address.h"
#include "server/accounts/way_in.h"
#include "server/auth/history_allowance.h"
#include "server/buffers/memory/ledger.h"
#include "server/config/config_abuse.h"

namespace pipit {

// Messages and bytes that may be published per second. 0: no limit; -1: the next more general limit applies.
struct RateLimits {
  int64_t msgs = -1, bytes = -1;

  // The limits that apply to a client: `own` are those of its user, `way` is how it connects.
  static RateLimits merged(const RateLimits& own, const Options& options, WayIn way);
  static RateLimits of(const User& user) {
    return {user.max_msgs_per_second, user.max_bytes_per_second};
  }
  static RateLimits of(const OpenIdProvider& provider) {
    return {provider.max_msgs_per_second, provider.max_bytes_per_second};
  }
  bool any() const { return msgs > 0 || bytes > 0; }
  bool operator==(const RateLimits&) const = default;
};

// A token bucket that holds one second of a publish rate. A client that takes more gets a time to
// wait. All clients of the bucket share that debt.
class RateBucket {
 public:
  // Counts `messages` with a total of `size` bytes, and returns how long the client must wait, or
  // 0. One message adds at most kMaxDebtNs, because a large one would otherwise pause a client
  // until its pings time out.
  int64_t take(const RateLimits& limits, size_t size, int64_t now_ns, size_t messages = 1);
  // How long a client would have to wait now. The minimum is -1 s, for a full bucket.
  int64_t debt_ns(int64_t now_ns) const;
  static constexpr int64_t kMaxDebtNs = 30 * kNsPerSecond;

 private:
  static int64_t charge(std::atomic<int64_t>& full_at, int64_t cost_ns, int64_t now_ns);
  // The times at which the message and byte allowances will be full again.
  std::atomic<int64_t> messages_ns_{0}, bytes_ns_{0};
};

class AbuseGuard {
 public:
  // Addresses without a connection whose failures are remembered; beyond that the oldest are forgotten.
  static constexpr size_t kMaxIdle = 65536;
  enum class Limit : uint8_t { connections, logins, rate, handshakes, origins, history };
  // The maximum memory for the rates of disconnected users. It is also at most 1/128 of a memory
  // limit.
  static constexpr size_t kMaxIdleRateBytes = size_t{8} << 20;

  // `ledger` must outlive the guard.
  explicit AbuseGuard(MemoryLedger& ledger);

  // Counts a connection, and returns the network's new total. Call leave() when it closes.
  int64_t enter(const IpAddress& network);
  void leave(const IpAddress& network);
  // Whether so many logins failed lately that the next one has to wait.
  bool blocked(const IpAddress& network, int64_t max_per_minute, int64_t now_ns);
  void login_failed(const IpAddress& network, int64_t max_per_minute, int64_t now_ns);

  // Counts a TLS handshake on the port of `way`. False: that port has had `max_per_second` in this second.
  bool admits_handshake(WayIn way, int64_t max_per_second, int64_t now_ns);

  // The bucket that all clients of `user` share, which is any text. After its last client has left, the guard keeps it
  // until it is full again, or there is no room.
  std::shared_ptr<RateBucket> bucket_of(const std::string& user, int64_t now_ns);
  // These two forward to the user's HistoryAllowance.
  int64_t history_wait_ns(const std::string& user, const HistoryRange& range, int64_t now_ns);
  void count_history(const std::string& user, const RateLimits& limits, const HistoryRange& range,
                     size_t messages, size_t bytes, int64_t now_ns);

  // Records that a limit was reached. Returns the number of times since the last log line, or 0 if
  // it is too early for another line.
  uint64_t count(Limit limit, int64_t now_ns);
  uint64_t counted(Limit limit) const { return met(limit).total.load(std::memory_order_relaxed); }
  size_t addresses() const;  // the number of tracked addresses

  // Records that this address sent an untrusted X-Forwarded-For header, so it may be an undeclared
  // proxy. Does nothing unless enter() has counted the connection.
  void forwards(const IpAddress& network);
  bool may_be_proxy(const IpAddress& network) const;

 private:
  struct Hash {
    size_t operator()(const IpAddress& address) const;
  };
  struct Entry {
    int64_t connections = 0;
    int64_t clear_at_ns = 0;  // when its failed logins will be forgotten
    std::list<IpAddress>::iterator idle;
    bool is_idle = false;
    bool forwards = false;
  };
  struct Met {
    std::atomic<uint64_t> total{0}, told{0};
    std::atomic<int64_t> next_line_ns{0};
  };
  struct Second {
    int64_t end_ns = 0, count = 0;
  };
  struct UserRate {
    std::shared_ptr<RateBucket> bucket = std::make_shared<RateBucket>();
    HistoryAllowance history;
  };
  using Users = std::unordered_map<std::string, UserRate>;
  using Entries = std::unordered_map<IpAddress, Entry, Hash>;
  const Met& met(Limit limit) const { return met_[static_cast<size_t>(limit)]; }
  void settle(Entries::iterator entry);
  void forget(int64_t now_ns);
  // Call these two with users_mutex_ locked.
  UserRate& rate_of(const std::string& user, int64_t now_ns);
  void forget_rates(int64_t now_ns);
  static size_t bytes_of(const Users::value_type& user);

  mutable std::mutex addresses_mutex_;  // guards the next two members
  Entries addresses_;
  std::list<IpAddress> idle_;  // without a connection, the oldest first
  const size_t max_idle_bytes_;
  std::mutex users_mutex_;  // guards the next three members
  Users users_;
  MemoryCharge users_memory_;
  uint64_t sweep_at_bytes_ = 0;
  std::mutex handshakes_mutex_;
  std::map<std::pair<ConfigBlock, uint16_t>, Second> handshakes_;  // by port
  std::array<Met, 6> met_;
};

// The failed logins of one client's address, for max_failed_logins_per_minute. Any thread; `guard` must outlive all calls.
struct FailedLogins {
  AbuseGuard* guard = nullptr;  // null: no limit applies
  IpAddress network = {};
  int64_t max_per_minute = 0;

  bool is_blocked(int64_t now_ns) const {
    return guard != nullptr && guard->blocked(network, max_per_minute, now_ns);
  }
  void count(int64_t now_ns) const {
    if (guard != nullptr) guard->login_failed(network, max_per_minute, now_ns);
  }
};

}  // namespace pipit
