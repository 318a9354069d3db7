// RecentMessages: caches the messages that a stream's consumers read in one turn, so that each
// message is read once for all of them. It never waits for the disk.
//
// The cache is cleared at the end of the turn, because messages may be deleted. One thread.
#pragma once
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "jetstream/setup/stream_setup.h"
#include "jetstream/store/message_block.h"
#include "jetstream/store/store.h"
#include "protocol/to_size.h"

namespace pipit::js {

using MessageRef = std::shared_ptr<const store::MessageView>;

// Takes ownership of a single message.
inline MessageRef keep(store::StoredMessage message) {
  struct Kept {
    explicit Kept(store::StoredMessage m)
        : message(std::move(m)),
          view{message.seq, message.ts_ns, message.subject, message.headers, message.payload} {}
    const store::StoredMessage message;
    const store::MessageView view;
  };
  const auto kept = std::make_shared<const Kept>(std::move(message));
  return {kept, &kept->view};
}

class RecentMessages {
 public:
  static constexpr size_t kAheadMost = 64;

  // Fails with Errc::timeout if the read would wait for the disk, or finds damage. `likely`: how
  // many messages the caller expects to read from `seq` on.
  store::Lookup<MessageRef> read(const StreamSetup& stream, uint64_t seq, uint64_t likely = 1) {
    if (!kept_) kept_ = std::make_unique<Kept>();
    run_ = seq == next_ ? run_ + 1 : 0;
    next_ = seq + 1;
    Kept& kept = *kept_;
    if (const store::BlockRef* const block = kept.block_of(seq)) return in_block(*block, seq);
    MessageRef& slot = kept.single[seq % kSingle];
    if (slot && slot->seq == seq) return slot;
    // A sequential reader is likely to continue, so each read takes more messages than the last.
    const size_t ahead = std::min(std::max(to_size(likely), run_), kAheadMost);
    if (ahead > 2) {
      if (auto block = stream.store->read_ahead(stream.id, seq, ahead, store::Patience::now)) {
        kept.latest = (kept.latest + 1) % kBlocks;
        kept.blocks[kept.latest] = std::move(block);
        return in_block(kept.blocks[kept.latest], seq);
      }
    }
    auto found = stream.store->read_now(stream.id, seq);
    if (!found.is_found()) return found.error();
    slot = keep(std::move(found).value());
    return slot;
  }
  // True if the message is known to be deleted. For a run of `likely` messages it asks only the index.
  bool is_gone(const StreamSetup& stream, uint64_t seq, uint64_t likely) {
    if (!kept_) kept_ = std::make_unique<Kept>();
    Kept& kept = *kept_;
    if (!kept.lists(seq) && likely > 2 && !kept.has_read(seq)) {
      const size_t most = std::min(to_size(likely), kAheadMost);
      if (auto listed = stream.store->list(stream.id, {}, seq, most, store::Patience::now)) {
        kept.listed_from = seq;
        kept.listed = std::move(listed).value();
      }
    }
    if (kept.lists(seq)) return !std::ranges::binary_search(kept.listed, seq);
    if (const auto message = read(stream, seq); !message.has_failed()) return message.is_gone();
    const auto indexed = stream.store->find_removed(stream.id, std::array{seq});
    has_unverified_ = has_unverified_ || !indexed || !indexed.value().unknown.empty();
    return indexed && !indexed.value().removed.empty();
  }
  // True if is_gone() could not check a message since the last call, so a consumer may have
  // delivered a deleted one.
  bool take_unverified() { return std::exchange(has_unverified_, false); }
  void forget() {
    kept_.reset();
    run_ = 0;
  }

 private:
  static constexpr size_t kSingle = 128, kBlocks = 8;
  struct Kept {
    std::array<MessageRef, kSingle> single;
    std::array<store::BlockRef, kBlocks> blocks;
    size_t latest = 0;
    std::vector<uint64_t> listed;  // the sequences of the first messages from `listed_from` on
    uint64_t listed_from = 0;

    bool lists(uint64_t seq) const {
      return !listed.empty() && listed_from <= seq && seq <= listed.back();
    }
    bool has_read(uint64_t seq) {
      const MessageRef& slot = single[seq % kSingle];
      return (slot && slot->seq == seq) || block_of(seq) != nullptr;
    }
    const store::BlockRef* block_of(uint64_t seq) {
      if (blocks[latest] && blocks[latest]->covers(seq)) return &blocks[latest];
      for (size_t i = 0; i < kBlocks; ++i)
        if (blocks[i] && blocks[i]->covers(seq)) return &blocks[i];
      return nullptr;
    }
  };
  static store::Lookup<MessageRef> in_block(const store::BlockRef& block, uint64_t seq) {
    if (const store::MessageView* const found = block->find(seq)) return MessageRef(block, found);
    return Error{Errc::invalid_argument, 0, "store", {}};
  }

  std::unique_ptr<Kept> kept_;
  uint64_t next_ = 0;  // the sequence after the last read
  size_t run_ = 0;     // the number of sequential reads before it, in this turn
  bool has_unverified_ = false;
};

}  // namespace pipit::js
