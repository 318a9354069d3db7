#include "server/memory/ledger.h"

#include <algorithm>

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
}

std::atomic<int64_t>& MemoryLedger::gauge(MemoryKind kind) const {
  switch (kind) {
    case MemoryKind::store_caches:
      return use_->caches;
    case MemoryKind::store_indexes:
      return use_->indexes;
    case MemoryKind::store_writes:
      return use_->writes;
    case MemoryKind::memory_streams:
      return use_->memory_streams;
    case MemoryKind::consumers:
      return use_->consumers;
    default:
      return gauges_[static_cast<size_t>(kind)];
  }
}

uint64_t MemoryLedger::bytes_of(MemoryKind kind) const {
  auto bytes =
      static_cast<uint64_t>(std::max<int64_t>(gauge(kind).load(std::memory_order_relaxed), 0));
  if (kind == MemoryKind::buffers)
    for (const net::SlabSource& slabs : slabs_) bytes += slabs.bytes();
  return bytes;
}

uint64_t MemoryLedger::firm_bytes() const {
  static_assert(MemoryKind::buffers == MemoryKind{0});
  uint64_t sum = 0;
  for (size_t i = 1; i < kMemoryKinds; ++i) sum += bytes_of(static_cast<MemoryKind>(i));
  return sum;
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

bool MemoryLedger::note_reached(int64_t unix_ns) {
  constexpr int64_t kMinuteNs = 60'000'000'000;
  uint64_t largest = 0;
  for (size_t i = 0; i < kMemoryKinds; ++i)
    largest = std::max(largest, bytes_of(static_cast<MemoryKind>(i)) * kMemoryKinds + i);
  largest_.store(largest, std::memory_order_relaxed);
  return unix_ns - reached_ns_.exchange(unix_ns, std::memory_order_release) > kMinuteNs;
}

void MemoryCharge::report() {
  const int64_t rounded = bytes_ + step_;
  ledger_.add(kind_, rounded - reported_);
  reported_ = rounded;
}

}  // namespace pipit
