// GivenUpMessages: the messages that one consumer has delivered max_deliver times without success, by stream sequence. It
// remembers them while the stream has them, so there may be millions. Each takes at most 16 bytes, and a bit where they are
// frequent.
//
// No I/O. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "jetstream/store/sequence_set.h"

namespace pipit::js {

class GivenUpMessages {
 public:
  // Adjacent messages with the same number of deliveries.
  struct Run {
    uint64_t first = 0, last = 0, times = 0;
  };

  uint64_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  // Returns the message's number of deliveries, or nullopt if it is not in the set.
  std::optional<uint64_t> times(uint64_t seq) const;
  // The first messages at or after `seq`. The next run may continue this one.
  std::optional<Run> next(uint64_t seq) const;
  // Returns the number of messages that were delivered `times` times.
  uint64_t count_of(uint64_t times) const;
  // An upper bound of the number of runs.
  uint64_t most_runs() const;
  size_t memory_bytes() const { return bytes_; }

  // None of these messages may be contained yet.
  void insert(Run run);
  // Returns how many were removed.
  uint64_t erase(store::SequenceRange range);

 private:
  // A SequenceSet is slow and sparse over a long range, so there is one for each block of sequences.
  struct Block {
    store::SequenceSet seqs;
    uint64_t size = 0;
  };

  std::map<std::pair<uint64_t, uint64_t>, Block> blocks_;  // by the block's number and by `times`
  uint64_t size_ = 0;
  size_t bytes_ = 0;
};

}  // namespace pipit::js
