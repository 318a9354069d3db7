// LeafOutbound: what a leaf link still has to send, in batches that end between two messages. On a slow line megabytes
// may wait here. A PONG is then put behind the first batch, so the other server does not take the link for dead.
//
// One thread.
#pragma once
#include <cstddef>
#include <deque>
#include <string_view>

#include "server/buffers/outbound.h"

namespace pipit {

class LeafOutbound {
 public:
  static constexpr size_t kBatch = 64 * 1024;

  LeafOutbound() { batches_.emplace_back(); }

  size_t pending() const {
    return batches_.front().pending() + between_ +
           (batches_.size() > 1 ? batches_.back().pending() : 0);
  }
  bool empty() const { return batches_.size() == 1 && batches_.front().empty(); }
  // Where the next line or message is written, as a whole.
  Outbound& next() {
    if (batches_.back().pending() >= kBatch) [[unlikely]] {
      if (batches_.size() > 1) between_ += batches_.back().pending();
      batches_.emplace_back();
    }
    return batches_.back();
  }
  // Ahead of all but the first batch.
  void append_early(std::string_view text, ChunkPool& pool) { batches_.front().append(text, pool); }
  // Shows the stream what is pending. True if it took everything.
  bool flush(net::ByteStream& stream, ChunkPool& pool) {
    while (batches_.front().flush(stream, pool)) {
      if (batches_.size() == 1) return true;
      batches_.pop_front();
      if (batches_.size() > 1) between_ -= batches_.front().pending();
    }
    return false;
  }
  void clear(ChunkPool& pool) {
    for (Outbound& batch : batches_) batch.clear(pool);
    batches_.resize(1);
    between_ = 0;
  }

 private:
  std::deque<Outbound> batches_;  // never empty
  size_t between_ = 0;            // bytes in those between the first and the last
};

}  // namespace pipit
