// MessageBlock: messages that were read together, as views into one buffer. A reference to any
// message keeps the whole block alive. It is immutable once shared, so any thread may read it.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/to_size.h"

namespace pipit::js::store {

struct MessageView {
  uint64_t seq = 0;
  int64_t ts_ns = 0;
  std::string_view subject, headers, payload;
};

struct MessageBlock {
  std::unique_ptr<char[]> bytes;
  std::list<std::string> unpacked;    // the bodies of compressed messages
  std::vector<MessageView> messages;  // sorted by sequence; never empty
  // The stream has no other messages between this sequence and the last of `messages`.
  uint64_t first_seq = 0;
  size_t memory_bytes = 0;  // of `bytes` and `unpacked`

  bool covers(uint64_t seq) const { return first_seq <= seq && seq <= messages.back().seq; }
  // Null: there is no such message.
  const MessageView* find(uint64_t seq) const {
    // The sequences usually have no gaps.
    const size_t guess = to_size(seq - messages.front().seq);
    if (guess < messages.size() && messages[guess].seq == seq) return &messages[guess];
    const auto found = std::lower_bound(
        messages.begin(), messages.end(), seq,
        [](const MessageView& each, uint64_t wanted) { return each.seq < wanted; });
    return found != messages.end() && found->seq == seq ? &*found : nullptr;
  }
};

using BlockRef = std::shared_ptr<const MessageBlock>;

}  // namespace pipit::js::store
