// RecentAcks: the messages that a consumer's latest acknowledgements have named. After a message is removed, only this record distinguishes a
// repeated acknowledgement from one for another server's consumer of the same name. It is not stored.
//
// No I/O. One thread.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "protocol/jetstream/ack_subject.h"

namespace pipit::js {

class RecentAcks {
 public:
  static constexpr size_t kCapacity = 4096;

  // Replaces the oldest entry if the record is full.
  void add(const AckPlace& ack) {
    if (keys_.size() < kCapacity) return keys_.push_back(key_of(ack));
    keys_[oldest_] = key_of(ack);
    oldest_ = (oldest_ + 1) % kCapacity;
  }
  bool contains(const AckPlace& ack) const {
    return std::ranges::find(keys_, key_of(ack)) != keys_.end();
  }
  size_t memory_bytes() const { return keys_.capacity() * sizeof(uint64_t); }

 private:
  static uint64_t key_of(const AckPlace& ack) {
    constexpr uint64_t kSpread = 0x9e3779b97f4a7c15;
    return static_cast<uint64_t>(ack.ts_ns) ^ (ack.stream_seq * kSpread);
  }

  std::vector<uint64_t> keys_;
  size_t oldest_ = 0;
};

}  // namespace pipit::js
