#include "server/memory/ledger.h"

#include <algorithm>
#include <utility>

namespace pipit {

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

MemoryLedger::MemoryLedger(uint64_t limit) : use_(std::make_shared<js::store::MemoryUse>()) {
  use_->limit = limit;
  set_unreported(0);
  if (limit == 0) return;
  call_budget_ = std::make_shared<CallBudget>();
  call_budget_->most = static_cast<int64_t>(limit / 8);
}

std::shared_ptr<MemoryOwner> MemoryLedger::new_owner(std::string_view account,
                                                     std::string name) const {
  return std::make_shared<MemoryOwner>(use_, account, std::move(name));
}

uint64_t MemoryLedger::sum_of(MemoryKind first, MemoryKind last) const {
  uint64_t sum = 0;
  for (auto i = static_cast<size_t>(first); i <= static_cast<size_t>(last); ++i)
    sum += use_->bytes_of(static_cast<MemoryKind>(i));
  if (first == MemoryKind::buffers)
    for (const net::SlabSource& slabs : slabs_) sum += slabs.bytes();
  return sum;
}

uint64_t MemoryLedger::bytes_of(MemoryKind kind) const { return sum_of(kind, kind); }

uint64_t MemoryLedger::firm_bytes() const {
  static_assert(MemoryKind::buffers == MemoryKind{0} && MemoryKind::connections == MemoryKind{1});
  return sum_of(MemoryKind::connections, MemoryKind::other);
}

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
  now.reached_ns = reached_ns_.load(std::memory_order_acquire);
  if (now.reached_ns != 0) {
    const uint64_t largest = largest_.load(std::memory_order_relaxed);
    now.largest = static_cast<MemoryKind>(largest % kMemoryKinds);
    now.largest_bytes = largest / kMemoryKinds;
  }
  now.closed_clients = closed_clients_.load(std::memory_order_relaxed);
  now.refusals = refusals_.load(std::memory_order_relaxed);
  return now;
}

void MemoryLedger::set_unreported(int64_t bytes) {
  gauge(MemoryKind::other)
      .store(std::max(bytes, int64_t{kMemoryAtRest}), std::memory_order_relaxed);
  update_pressure();
}

MemoryPressure MemoryLedger::update_pressure() {
  if (limit() == 0) return MemoryPressure::none;
  const uint64_t firm = firm_bytes();
  MemoryPressure now = MemoryPressure::none;
  if (firm >= shares().refuse_growth_at())
    now = MemoryPressure::at_limit;
  else if (firm + bytes_of(MemoryKind::buffers) >= shares().shrink_caches_at())
    now = MemoryPressure::near_limit;
  if (now != pressure()) use_->pressure.store(now, std::memory_order_relaxed);
  return now;
}

int64_t MemoryLedger::excess() const {
  const uint64_t most = shares().close_clients_at();
  const uint64_t room = std::max(most - std::min(firm_bytes(), most), shares().least_buffers());
  return static_cast<int64_t>(bytes_of(MemoryKind::buffers)) - static_cast<int64_t>(room);
}

uint64_t MemoryLedger::upload_room() const {
  const uint64_t writes = bytes_of(MemoryKind::store_writes);
  const uint64_t most = shares().refuse_growth_at() + writes;
  const uint64_t shared = (most - std::min(firm_bytes(), most)) / 8 * 3;
  return shared - std::min(writes, shared);
}

bool MemoryLedger::admits_clients() const {
  return firm_bytes() < shares().refuse_clients_at() ||
         bytes_of(MemoryKind::connections) + bytes_of(MemoryKind::subscriptions) <
             shares().least_clients();
}

bool MemoryLedger::take_reserved_connection() {
  constexpr uint32_t kReservedConnections = 8;
  if (reserved_connections_.fetch_add(1, std::memory_order_relaxed) < kReservedConnections)
    return true;
  return_reserved_connection();
  return false;
}

bool MemoryLedger::note_reached(int64_t unix_ns) {
  constexpr int64_t kMinuteNs = 60'000'000'000;
  uint64_t largest = 0;
  for (size_t i = 0; i < kMemoryKinds; ++i)
    largest = std::max(largest, bytes_of(static_cast<MemoryKind>(i)) * kMemoryKinds + i);
  largest_.store(largest, std::memory_order_relaxed);
  return unix_ns - reached_ns_.exchange(unix_ns, std::memory_order_release) > kMinuteNs;
}

}  // namespace pipit
