#include "server/auth/abuse_guard.h"

#include <algorithm>
#include <cstring>

#include "server/buffers/budget/limit_sizes.h"

namespace pipit {
namespace {

constexpr int64_t kMinuteNs = 60 * kNsPerSecond;
constexpr int64_t kLineEveryNs = kNsPerSecond;

}  // namespace

RateLimits RateLimits::merged(const RateLimits& own, const Options& options, WayIn way) {
  const auto choose = [way](int64_t of_user, int64_t of_websocket, int64_t of_server) {
    if (of_user >= 0) return of_user;
    return way.transport == Transport::websocket && of_websocket >= 0 ? of_websocket : of_server;
  };
  const WebsocketOptions& pages = options.websocket;
  return {choose(own.msgs, pages.max_msgs_per_second, options.max_msgs_per_second),
          choose(own.bytes, pages.max_bytes_per_second, options.max_bytes_per_second)};
}

int64_t RateBucket::charge(std::atomic<int64_t>& full_at, int64_t cost_ns, int64_t now_ns) {
  int64_t before = full_at.load(std::memory_order_relaxed), after = 0;
  do {
    after = std::max(before, now_ns) + cost_ns;
  } while (!full_at.compare_exchange_weak(before, after, std::memory_order_relaxed));
  return after - now_ns - kNsPerSecond;
}

int64_t RateBucket::take(const RateLimits& limits, size_t size, int64_t now_ns, size_t messages) {
  int64_t wait = 0;
  if (limits.msgs > 0)
    wait =
        charge(messages_ns_, static_cast<int64_t>(messages) * kNsPerSecond / limits.msgs, now_ns);
  if (limits.bytes > 0) {
    const double cost = static_cast<double>(size) / static_cast<double>(limits.bytes);
    const double cost_ns =
        std::min(cost * static_cast<double>(kNsPerSecond), static_cast<double>(kMaxDebtNs));
    wait = std::max(wait, charge(bytes_ns_, static_cast<int64_t>(cost_ns), now_ns));
  }
  return std::max<int64_t>(wait, 0);
}

int64_t RateBucket::debt_ns(int64_t now_ns) const {
  const int64_t full_at = std::max({messages_ns_.load(std::memory_order_relaxed),
                                    bytes_ns_.load(std::memory_order_relaxed), now_ns});
  return full_at - now_ns - kNsPerSecond;
}

AbuseGuard::AbuseGuard(MemoryLedger& ledger)
    : max_idle_bytes_(sizes::kRememberedRates.within(ledger.limit(), kMaxIdleRateBytes)),
      users_memory_(ledger, MemoryKind::connections, 1024) {}

size_t AbuseGuard::Hash::operator()(const IpAddress& address) const {
  // Peers can choose the lower half of an IPv6 address, but that half is already cleared here. The
  // multiplier spreads IPv4 addresses, which are in the last bytes.
  uint64_t high = 0, low = 0;
  std::memcpy(&high, address.bytes.data(), sizeof high);
  std::memcpy(&low, address.bytes.data() + sizeof high, sizeof low);
  const uint64_t mixed = (high ^ (low * 0x9e3779b97f4a7c15U)) * 0xd6e8feb86659fd93U;
  return static_cast<size_t>(mixed ^ (mixed >> 32));
}

int64_t AbuseGuard::enter(const IpAddress& network) {
  const std::lock_guard lock(addresses_mutex_);
  const auto entry = addresses_.try_emplace(network).first;
  if (entry->second.is_idle) {
    idle_.erase(entry->second.idle);
    entry->second.is_idle = false;
  }
  return ++entry->second.connections;
}

void AbuseGuard::leave(const IpAddress& network) {
  const std::lock_guard lock(addresses_mutex_);
  const auto entry = addresses_.find(network);
  if (entry == addresses_.end() || --entry->second.connections > 0) return;
  settle(entry);
}

// Requires: it has no connection.
void AbuseGuard::settle(Entries::iterator entry) {
  if (entry->second.clear_at_ns == 0) {
    addresses_.erase(entry);
    return;
  }
  if (entry->second.is_idle) return;
  entry->second.idle = idle_.insert(idle_.end(), entry->first);
  entry->second.is_idle = true;
}

// Removes expired entries, and the oldest where there is no room.
void AbuseGuard::forget(int64_t now_ns) {
  while (!idle_.empty()) {
    const auto oldest = addresses_.find(idle_.front());
    if (oldest->second.clear_at_ns > now_ns && idle_.size() <= kMaxIdle) return;
    idle_.pop_front();
    addresses_.erase(oldest);
  }
}

bool AbuseGuard::blocked(const IpAddress& network, int64_t max_per_minute, int64_t now_ns) {
  const std::lock_guard lock(addresses_mutex_);
  const auto entry = addresses_.find(network);
  return entry != addresses_.end() &&
         entry->second.clear_at_ns - now_ns > kMinuteNs - kMinuteNs / max_per_minute;
}

void AbuseGuard::login_failed(const IpAddress& network, int64_t max_per_minute, int64_t now_ns) {
  const std::lock_guard lock(addresses_mutex_);
  const auto entry = addresses_.try_emplace(network).first;
  int64_t& clear_at = entry->second.clear_at_ns;
  // Many logins may have been in progress when the first one failed, so the penalty is capped at
  // one minute.
  clear_at = std::min(std::max(clear_at, now_ns) + kMinuteNs / max_per_minute, now_ns + kMinuteNs);
  if (entry->second.connections == 0) settle(entry);
  forget(now_ns);
}

size_t AbuseGuard::bytes_of(const Users::value_type& user) {
  constexpr size_t kOverhead =
      128;  // the bucket, the links of the table, and what the allocator adds
  return kOverhead + sizeof user + user.first.size() + user.second.history.heap_bytes();
}

AbuseGuard::UserRate& AbuseGuard::rate_of(const std::string& user, int64_t now_ns) {
  if (users_memory_.bytes() >= sweep_at_bytes_) forget_rates(now_ns);
  const auto [entry, is_new] = users_.try_emplace(user);
  if (is_new) users_memory_.add(bytes_of(*entry));
  return entry->second;
}

// Removes disconnected users that have no debt, or for which there is no room.
void AbuseGuard::forget_rates(int64_t now_ns) {
  size_t idle_bytes = 0;
  std::erase_if(users_, [&](const Users::value_type& entry) {
    const UserRate& rate = entry.second;
    if (rate.bucket.use_count() > 1) return false;
    const bool matters =
        rate.bucket->debt_ns(now_ns) > -kNsPerSecond || rate.history.is_in_use(now_ns);
    if (matters && (idle_bytes += bytes_of(entry)) <= max_idle_bytes_ / 2) return false;
    users_memory_.remove(bytes_of(entry));
    return true;
  });
  // The other half of the memory is for users that are added before the next sweep.
  constexpr uint64_t kLeastGrowth = 64 * 1024;
  sweep_at_bytes_ =
      users_memory_.bytes() +
      std::min<uint64_t>(std::max(users_memory_.bytes(), kLeastGrowth), max_idle_bytes_ / 2);
}

std::shared_ptr<RateBucket> AbuseGuard::bucket_of(const std::string& user, int64_t now_ns) {
  const std::lock_guard lock(users_mutex_);
  return rate_of(user, now_ns).bucket;
}

int64_t AbuseGuard::history_wait_ns(const std::string& user, const HistoryRange& range,
                                    int64_t now_ns) {
  const std::lock_guard lock(users_mutex_);
  const auto found = users_.find(user);
  return found == users_.end() ? 0 : found->second.history.wait_ns(range, now_ns);
}

void AbuseGuard::count_history(const std::string& user, const RateLimits& limits,
                               const HistoryRange& range, size_t messages, size_t bytes,
                               int64_t now_ns) {
  const std::lock_guard lock(users_mutex_);
  HistoryAllowance& history = rate_of(user, now_ns).history;
  const size_t before = history.heap_bytes();
  history.count(limits, range, messages, bytes, now_ns);
  users_memory_.add(history.heap_bytes());
  users_memory_.remove(before);
}

bool AbuseGuard::admits_handshake(WayIn way, int64_t max_per_second, int64_t now_ns) {
  const std::lock_guard lock(handshakes_mutex_);
  Second& second = handshakes_[{rules_of(way).port_block, way.listener}];
  if (now_ns >= second.end_ns) second = {now_ns + kNsPerSecond, 0};
  return ++second.count <= max_per_second;
}

uint64_t AbuseGuard::count(Limit limit, int64_t now_ns) {
  Met& met = met_[static_cast<size_t>(limit)];
  const uint64_t total = met.total.fetch_add(1, std::memory_order_relaxed) + 1;
  int64_t due = met.next_line_ns.load(std::memory_order_relaxed);
  if (now_ns < due || !met.next_line_ns.compare_exchange_strong(due, now_ns + kLineEveryNs,
                                                                std::memory_order_relaxed))
    return 0;
  return total - met.told.exchange(total, std::memory_order_relaxed);
}

void AbuseGuard::forwards(const IpAddress& network) {
  const std::lock_guard lock(addresses_mutex_);
  if (const auto entry = addresses_.find(network); entry != addresses_.end())
    entry->second.forwards = true;
}

bool AbuseGuard::may_be_proxy(const IpAddress& network) const {
  const std::lock_guard lock(addresses_mutex_);
  const auto entry = addresses_.find(network);
  return entry != addresses_.end() && entry->second.forwards;
}

size_t AbuseGuard::addresses() const {
  const std::lock_guard lock(addresses_mutex_);
  return addresses_.size();
}

}  // namespace pipit
