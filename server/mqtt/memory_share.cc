#include "server/mqtt/memory_share.h"

#include <algorithm>
#include <cstdlib>

#include "transport/loop.h"

namespace pipit::mqtt {

void MemoryShare::Charge::add(int64_t bytes) {
  constexpr int64_t kStep = 4096;
  bytes_ += bytes;
  if (std::abs(bytes_ - reported_) < kStep) return;
  share_.add(bytes_ - reported_);
  reported_ = bytes_;
}

MemoryShare::MemoryShare(MemoryLedger& ledger, int divisor)
    : ledger_(ledger),
      most_(ledger.limit() == 0 ? INT64_MAX : static_cast<int64_t>(ledger.limit()) / divisor) {}

void MemoryShare::add(int64_t bytes) {
  used_.fetch_add(bytes, std::memory_order_relaxed);
  ledger_.add(MemoryKind::mqtt, bytes);
}

int64_t MemoryShare::room() const {
  const int64_t now = std::max<int64_t>(used(), 0);
  return (ledger_.pressure() == MemoryPressure::at_limit ? most_ / 8 : most_) - now;
}

void MemoryShare::note_reached() const { (void)ledger_.note_reached(net::Loop::unix_ns()); }

uint32_t bytes_in_transit(const MemoryLedger& ledger) {
  constexpr uint64_t kLeast = 256 * 1024, kMost = 16 * 1024 * 1024, kParts = 32;
  return static_cast<uint32_t>(std::max(ledger.shares().part(kParts, kMost), kLeast));
}

}  // namespace pipit::mqtt
