// SkippedIds: the ids of messages that a memory stream has not stored, because no consumer wanted
// them. A file stream keeps such ids in its store (new_gap() in ingest.h). One thread.
#pragma once
#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "jetstream/store/records/record.h"
#include "server/buffers/budget/memory_owner.h"

namespace pipit::js {

class SkippedIds {
 public:
  // While `owner` may not grow, each new id replaces the oldest.
  explicit SkippedIds(std::shared_ptr<MemoryOwner> owner)
      : charge_(std::move(owner), MemoryKind::store_indexes, 16 * kBytesOfId) {}

  // The sequence of an id not older than that; 0: none.
  uint64_t find(std::string_view id, int64_t since_ns) {
    while (!order_.empty() && order_.front().ts_ns < since_ns) forget_oldest();
    charge_.set(order_.size() * kBytesOfId);
    const auto found = seqs_.find(store::hash_id(id));
    return found == seqs_.end() ? 0 : found->second;
  }
  // After the clock was set back: ids from the future count as stored at `now_ns`.
  void redate(int64_t now_ns) {
    if (order_.empty() || order_.front().ts_ns <= now_ns) return;
    for (Each& each : order_) each.ts_ns = std::min(each.ts_ns, now_ns);
  }
  // After a rollback: forgets the ids whose sequences are above `last_seq`.
  void forget_after(uint64_t last_seq) {
    for (; !order_.empty() && seqs_[order_.back().id] > last_seq; order_.pop_back())
      seqs_.erase(order_.back().id);
  }
  void add(std::string_view id, uint64_t seq, int64_t ts_ns) {
    if (order_.size() >= kMost || (!order_.empty() && !charge_.owner()->may_grow(kBytesOfId)))
      forget_oldest();
    const store::MessageId hash = store::hash_id(id);
    if (seqs_.insert_or_assign(hash, seq).second) order_.push_back({hash, ts_ns});
    charge_.set(order_.size() * kBytesOfId);
  }

 private:
  static constexpr size_t kMost = 100'000;
  static constexpr uint32_t kBytesOfId = 88;

  struct Each {
    store::MessageId id;
    int64_t ts_ns;
  };
  struct Hash {
    size_t operator()(const store::MessageId& id) const noexcept {
      return static_cast<size_t>(id.low);
    }
  };
  void forget_oldest() {
    seqs_.erase(order_.front().id);
    order_.pop_front();
  }

  MemoryCharge charge_;
  std::deque<Each> order_;
  std::unordered_map<store::MessageId, uint64_t, Hash> seqs_;
};

}  // namespace pipit::js
