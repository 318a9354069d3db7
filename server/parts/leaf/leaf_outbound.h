// LeafOutbound: a leaf link's send queue, in batches that end at message boundaries. On a slow link
// it may hold megabytes. A PONG can be inserted after the first batch, so that the peer does not
// consider the link dead.
//
// One thread.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>

#include "server/broker/stats.h"
#include "server/buffers/outbound.h"

namespace pipit {

class LeafOutbound {
 public:
  static constexpr size_t kBatch = 64 * 1024;

  LeafOutbound() { batches_.emplace_back(); }

  size_t pending() const {
    return batches_.front().out.pending() + between_ +
           (batches_.size() > 1 ? batches_.back().out.pending() : 0);
  }
  bool empty() const { return batches_.size() == 1 && batches_.front().out.empty(); }
  // The bytes of the buffers that it keeps alive. The last batch counts only with what is pending.
  size_t memory() const { return memory_ + batches_.back().out.pending(); }
  // The messages that are not sent completely. Those of the first batch are estimated by its bytes.
  MessageCount messages() const {
    MessageCount sum;
    for (const Batch& batch : batches_) {
      const uint64_t all = std::max<uint64_t>(batch.message_bytes, 1);
      const uint64_t left = std::min<uint64_t>(batch.out.pending(), all);
      const auto share = [&](uint32_t count) {
        return static_cast<uint32_t>((count * left + all - 1) / all);
      };
      sum += {share(batch.messages.all), share(batch.messages.with_qos)};
    }
    return sum;
  }

  // Where the next line or message is written, as a whole.
  Outbound& next() {
    if (Batch& last = batches_.back(); last.out.pending() >= kBatch) [[unlikely]] {
      if (batches_.size() > 1) between_ += last.out.pending();
      last.memory = last.out.memory(last_slab_);
      memory_ += last.memory;
      batches_.emplace_back();
    }
    return batches_.back().out;
  }
  // Counts the message that was just written to next(), whose size is `bytes`.
  void count(MessageCount message, size_t bytes) {
    Batch& last = batches_.back();
    last.messages += message;
    last.message_bytes += bytes;
  }
  // append_early() does not overtake what is pending now.
  void keep_ahead() { early_batch_ = batches_.size() - 1; }
  // Ahead of all but the first batch, and those of keep_ahead().
  void append_early(std::string_view text, ChunkPool& pool) {
    batches_[early_batch_].out.append(text, pool);
    if (early_batch_ > 0 && early_batch_ + 1 < batches_.size()) between_ += text.size();
  }
  // As in Outbound.
  void mark() { marked_ = pending(); }
  bool marked() const { return marked_ > 0; }
  // Writes pending bytes to the stream. Returns true if it accepted all of them.
  bool flush(net::ByteStream& stream, ChunkPool& pool) {
    const size_t before = pending();
    while (batches_.front().out.flush(stream, pool)) {
      if (batches_.size() == 1) {
        forget_counts();
        return true;
      }
      memory_ -= batches_.front().memory;
      batches_.pop_front();
      if (early_batch_ > 0) --early_batch_;
      if (batches_.size() > 1) between_ -= batches_.front().out.pending();
    }
    marked_ -= std::min(marked_, before - std::min(before, pending()));
    return false;
  }
  void clear(ChunkPool& pool) {
    for (Batch& batch : batches_) batch.out.clear(pool);
    batches_.resize(1);
    forget_counts();
  }

 private:
  struct Batch {
    Outbound out;
    size_t memory = 0;      // set when the next batch begins
    MessageCount messages;  // also those that are sent already
    uint64_t message_bytes = 0;
  };

  void forget_counts() {
    Batch& only = batches_.front();
    marked_ = between_ = memory_ = only.memory = early_batch_ = 0;
    only.messages = {};
    only.message_bytes = 0;
    last_slab_ = nullptr;
  }

  std::deque<Batch> batches_;  // never empty
  size_t between_ = 0;         // bytes in those between the first and the last
  size_t memory_ = 0;          // memory of all batches except the last
  size_t early_batch_ = 0;     // the index of the one to which append_early() writes
  size_t marked_ = 0;
  const std::byte* last_slab_ = nullptr;
};

}  // namespace pipit
