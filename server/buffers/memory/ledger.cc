#include "server/buffers/memory/ledger.h"

#include <algorithm>
#include <utility>

#include "protocol/quote.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/buffers/memory/estimates.h"
#include "transport/loop.h"

namespace pipit {
namespace {

using sizes::kInTransit;

constexpr int64_t kSecondNs = 1'000'000'000;
constexpr size_t kListedOwners = 5, kNamedOwners = 3;

}  // namespace

std::string_view name_of(MemoryKind kind) {
  constexpr std::array<const char*, kMemoryKinds> kNames = {
      "buffers",      "connections",   "subscriptions", "mqtt",           "outbox",    "monitoring",
      "store_caches", "store_indexes", "store_writes",  "memory_streams", "consumers", "other"};
  return kNames[static_cast<size_t>(kind)];
}

std::string megabytes_text(uint64_t bytes) {
  const uint64_t tenths = ((bytes >> 10) * 10 + 512) >> 10;
  return std::to_string(tenths / 10) + '.' + std::to_string(tenths % 10) + " MB";
}

std::string MemorySnapshot::owners_text() const {
  std::string text;
  const auto add = [&text](const MemoryHolding& each) {
    text += (text.empty() ? "" : ", ") + each.name() + " with " + megabytes_text(each.bytes);
  };
  for (size_t i = 0; i < std::min(owners.size(), kNamedOwners); ++i) add(owners[i]);
  if (accounts.empty()) return text;
  add(accounts.front());
  return text + " in all";
}

MemoryLedger::MemoryLedger(uint64_t limit, std::function<void(const std::string&)> log)
    : use_(std::make_shared<MemoryUse>()),
      log_(log ? std::move(log) : [](const std::string&) {}),
      arrivals_(new_owner({}, "the group of unauthenticated connections")),
      request_heads_(new_owner({}, "the group of incomplete HTTP requests")) {
  use_->limit = limit;
  use_->on_refusal = [this](const std::string& text) { on_refusal(text); };
  set_unreported(0);
  if (limit == 0) return;
  call_budget_ = std::make_shared<CallBudget>();
  call_budget_->most = static_cast<int64_t>(kInTransit.of(limit));
}

MemoryLedger::~MemoryLedger() { use_->on_refusal = nullptr; }

std::shared_ptr<MemoryOwner> MemoryLedger::new_owner(std::string_view account,
                                                     std::string name) const {
  return std::make_shared<MemoryOwner>(use_, account, std::move(name));
}

std::shared_ptr<MemoryOwner> MemoryLedger::owner_of_user(std::string_view account,
                                                         std::string_view identity) {
  constexpr size_t kLongestName = 100;
  const std::lock_guard lock(mutex_);
  std::weak_ptr<MemoryOwner>& known = users_[std::string(account).append("\n").append(identity)];
  std::shared_ptr<MemoryOwner> owner = known.lock();
  if (owner == nullptr)
    known = owner = new_owner(account, "user " + proto::quoted(identity.substr(0, kLongestName)));
  if (users_.size() > 2 * swept_users_ + 64) {
    std::erase_if(users_, [](const auto& entry) { return entry.second.expired(); });
    swept_users_ = users_.size();
  }
  return owner;
}

uint64_t MemoryLedger::sum_of(MemoryKind first, MemoryKind last) const {
  uint64_t sum = 0;
  for (auto i = static_cast<size_t>(first); i <= static_cast<size_t>(last); ++i)
    sum += use_->bytes_of(static_cast<MemoryKind>(i));
  if (first == MemoryKind::buffers)
    for (const net::SlabSource& slabs : slabs_) sum += slabs.bytes();
  if (first <= MemoryKind::subscriptions && MemoryKind::subscriptions <= last)
    sum += use_->bytes_of(MemoryKind::match_caches);
  if (first <= MemoryKind::store_caches && MemoryKind::store_caches <= last)
    sum += use_->bytes_of(MemoryKind::read_ahead);
  return sum;
}

uint64_t MemoryLedger::bytes_of(MemoryKind kind) const { return sum_of(kind, kind); }

uint64_t MemoryLedger::reported_bytes() const {
  return sum_of(MemoryKind::buffers, static_cast<MemoryKind>(kMemoryKinds - 2));
}

MemorySnapshot MemoryLedger::snapshot() const {
  MemorySnapshot now;
  now.limit = limit();
  now.pressure = pressure();
  for (size_t i = 0; i < kMemoryKinds; ++i) {
    now.bytes[i] = bytes_of(static_cast<MemoryKind>(i));
    now.total += now.bytes[i];
  }
  if (now.limit != 0) now.free = use_->free_bytes();
  now.owners = use_->largest_owners(kListedOwners);
  now.accounts = use_->largest_accounts(kListedOwners);
  now.reached_ns = reached_ns_.load(std::memory_order_acquire);
  if (now.reached_ns != 0) {
    now.reached_ns += net::Loop::unix_ns() - net::Loop::now_ns();
    const uint64_t largest = largest_.load(std::memory_order_relaxed);
    now.largest = static_cast<MemoryKind>(largest % kMemoryKinds);
    now.largest_bytes = largest / kMemoryKinds;
  }
  now.closed_clients = closed_clients_.load(std::memory_order_relaxed);
  now.refusals = refusals_.load(std::memory_order_relaxed);
  const std::lock_guard lock(mutex_);
  now.refusal = refusal_;
  return now;
}

void MemoryLedger::set_unreported(int64_t bytes) {
  gauge(MemoryKind::other)
      .store(std::max(bytes, int64_t{kMemoryAtRest}), std::memory_order_relaxed);
  update_pressure();
}

MemoryPressure MemoryLedger::update_pressure() {
  if (limit() == 0) return MemoryPressure::none;
  MemoryPressure now = MemoryPressure::none;
  if (use_->free_bytes() == 0)
    now = MemoryPressure::at_limit;
  else if (sum_of(MemoryKind::buffers, MemoryKind::other) + kInTransit.of(limit()) >= ceiling())
    now = MemoryPressure::near_limit;
  if (now != pressure()) use_->pressure.store(now, std::memory_order_relaxed);
  return now;
}

// The rest of the limit is headroom for growth between two checks.
uint64_t MemoryLedger::ceiling() const { return limit() - kInTransit.of(limit()); }

uint64_t MemoryLedger::buffer_room() const {
  static_assert(MemoryKind::buffers == MemoryKind{0} && MemoryKind::connections == MemoryKind{1});
  const uint64_t others = sum_of(MemoryKind::connections, MemoryKind::other);
  return std::max(ceiling() - std::min(others, ceiling()), least_buffer_room());
}

uint64_t MemoryLedger::least_buffer_room() const { return kInTransit.of(limit()) / 4 * 3; }

int64_t MemoryLedger::excess() const {
  return static_cast<int64_t>(bytes_of(MemoryKind::buffers)) - static_cast<int64_t>(buffer_room());
}

uint64_t MemoryLedger::upload_room() const {
  const uint64_t shared = use_->free_bytes() / 3;
  return shared - std::min(bytes_of(MemoryKind::store_writes), shared);
}

bool MemoryLedger::take_reserved_connection() {
  constexpr uint32_t kReservedConnections = 8;
  if (reserved_connections_.fetch_add(1, std::memory_order_relaxed) < kReservedConnections)
    return true;
  return_reserved_connection();
  return false;
}

void MemoryLedger::note_reached() {
  const int64_t now_ns = net::Loop::now_ns();
  uint64_t largest = 0;
  for (size_t i = 0; i < kMemoryKinds; ++i)
    largest = std::max(largest, bytes_of(static_cast<MemoryKind>(i)) * kMemoryKinds + i);
  largest_.store(largest, std::memory_order_relaxed);
  const int64_t before_ns = reached_ns_.exchange(now_ns, std::memory_order_release);
  if (before_ns != 0 && now_ns - before_ns <= 60 * kSecondNs) return;
  const MemorySnapshot now = snapshot();
  const std::string owners = now.owners_text();
  log_("The memory_limit of " + megabytes_text(now.limit) + " is reached; the largest holder is " +
       std::string(name_of(now.largest)) + " with " + megabytes_text(now.largest_bytes) + ", of " +
       megabytes_text(now.total) + " in all" +
       (owners.empty() ? "" : "; the largest owners are " + owners));
  const std::lock_guard lock(mutex_);
  refusal_.clear();
}

void MemoryLedger::on_refusal(const std::string& text) {
  const uint64_t count = refusals_.fetch_add(1, std::memory_order_relaxed) + 1;
  note_reached();
  {
    const int64_t now_ns = net::Loop::now_ns();
    const std::lock_guard lock(mutex_);
    refusal_ = text;
    if (now_ns < next_refusal_line_ns_) return;
    next_refusal_line_ns_ = now_ns + 5 * kSecondNs;
  }
  log_("Refusal " + std::to_string(count) + " since startup: " + text);
}

}  // namespace pipit
