#include "server/memory/ledger.h"

#include <algorithm>

namespace pipit {

std::string_view name_of(MemoryKind kind) {
  constexpr std::array<const char*, kMemoryKinds> kNames = {
      "buffers",      "connections",   "subscriptions", "mqtt",           "outbox",    "monitoring",
      "store_caches", "store_indexes", "store_writes",  "memory_streams", "consumers", "other"};
  return kNames[static_cast<size_t>(kind)];
}

MemoryLedger::MemoryLedger(uint64_t limit) : use_(std::make_shared<js::store::MemoryUse>()) {
  use_->limit = limit;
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

MemorySnapshot MemoryLedger::snapshot() const {
  MemorySnapshot now;
  now.limit = limit();
  now.pressure = pressure();
  for (size_t i = 0; i < kMemoryKinds; ++i) {
    const int64_t bytes = gauge(static_cast<MemoryKind>(i)).load(std::memory_order_relaxed);
    now.bytes[i] = static_cast<uint64_t>(std::max<int64_t>(bytes, 0));
    now.total += now.bytes[i];
  }
  return now;
}

void MemoryCharge::report() {
  const int64_t rounded = bytes_ + step_;
  ledger_.add(kind_, rounded - reported_);
  reported_ = rounded;
}

}  // namespace pipit
