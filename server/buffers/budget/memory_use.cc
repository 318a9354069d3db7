#include "server/buffers/budget/memory_use.h"

#include <algorithm>
#include <utility>

#include "server/buffers/budget/limit_sizes.h"
#include "server/buffers/budget/memory_owner.h"

namespace pipit {

std::string MemoryHolding::name() const {
  if (owner.empty()) return "account \"" + account + '"';
  return account.empty() || account == "$G" ? owner : owner + " in account \"" + account + '"';
}

uint64_t MemoryUse::free_bytes() const {
  using Kind = MemoryKind;
  uint64_t taken =
      std::max(sizes::kInTransit.of(limit),
               bytes_of(Kind::outbox) + bytes_of(Kind::monitoring) + bytes_of(Kind::store_writes));
  for (const Kind kind : {Kind::connections, Kind::subscriptions, Kind::mqtt, Kind::store_indexes,
                          Kind::memory_streams, Kind::consumers, Kind::other, Kind::link_buffers})
    taken += bytes_of(kind);
  return limit - std::min(taken, limit);
}

std::vector<MemoryHolding> MemoryUse::largest_owners(size_t count) const {
  const std::lock_guard lock(mutex_);
  std::vector<std::pair<uint64_t, const MemoryOwner*>> sized;
  sized.reserve(large_owners_.size());
  for (const MemoryOwner* const owner : large_owners_) sized.emplace_back(owner->bytes(), owner);
  std::ranges::sort(sized, std::greater<>());
  sized.resize(std::min(count, sized.size()));
  std::vector<MemoryHolding> found;
  for (const auto& [bytes, owner] : sized)
    if (bytes >= kLargeOwner) found.push_back({owner->name(), owner->account(), bytes});
  return found;
}

std::vector<MemoryHolding> MemoryUse::largest_accounts(size_t count) const {
  std::vector<MemoryHolding> found;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [name, held] : accounts_)
      if (const int64_t bytes = held.load(std::memory_order_relaxed);
          bytes >= int64_t{kLargeOwner} && !name.empty())
        found.push_back({{}, name, static_cast<uint64_t>(bytes)});
  }
  std::ranges::sort(found, std::greater<>(), &MemoryHolding::bytes);
  found.resize(std::min(count, found.size()));
  return found;
}

}  // namespace pipit
