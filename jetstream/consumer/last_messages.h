// LastMessages: the initial messages of a last_per_subject consumer that are neither delivered nor removed.
//
// Not thread-safe. A copy takes one bit for each message, and may move to another thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "jetstream/setup/consumer_setup.h"
#include "jetstream/setup/stream_setup.h"
#include "pipit/result.h"

namespace pipit::js {

class LastMessages {
 public:
  // `seqs` is sorted. `removals` is CommittedState::removals from before they were listed.
  LastMessages(std::vector<uint64_t> seqs, uint64_t removals);

  size_t size() const { return size_; }
  size_t memory_bytes() const { return seqs_->size() * sizeof(uint64_t) + seqs_->size() / 8; }
  bool contains(uint64_t seq) const;
  // The first `most` sequences from `from` on.
  std::vector<uint64_t> list(uint64_t from, size_t most) const;

  void erase(store::SequenceRange range);
  // Makes update() erase the messages that `filter` does not take. That needs Patience::wait once.
  void restrict_to(std::shared_ptr<const ConsumerFilter> filter);
  // Erases the messages that the stream has removed. If the store has not recorded them, it looks up each message; with
  // Patience::now it returns Errc::timeout if they are many, or if that needs the disk.
  Result<void> update(const StreamSetup& stream, store::Patience patience);

 private:
  size_t index_of(uint64_t seq) const;
  Result<void> apply_filter(const StreamSetup& stream);

  std::shared_ptr<const std::vector<uint64_t>> seqs_;
  std::shared_ptr<const ConsumerFilter> filter_;  // null: there is none to apply
  std::vector<bool> is_erased_;
  size_t first_ = 0;  // all entries before this index are erased
  size_t size_;
  uint64_t removals_;  // CommittedState::removals at the last update
};

}  // namespace pipit::js
