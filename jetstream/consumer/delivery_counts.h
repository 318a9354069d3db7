// DeliveryCounts: the number of redeliveries of messages by one consumer, by stream sequence. Adjacent
// messages with equal counts share one entry.
//
// No I/O. One thread.
#pragma once
#include <cstdint>
#include <map>

#include "jetstream/store/store.h"

namespace pipit::js {

class DeliveryCounts {
 public:
  struct Run {
    uint64_t last = 0, times = 0;  // the last sequence of the run, and the count of each message
    bool operator==(const Run&) const = default;
  };

  // The number of messages.
  uint64_t size() const { return size_; }
  bool empty() const { return runs_.empty(); }
  bool contains(uint64_t seq) const { return find(seq) != runs_.end(); }
  // 0 for a message that is not contained.
  uint64_t times(uint64_t seq) const;
  // The first message at or after `seq`; 0: there is none.
  uint64_t next(uint64_t seq) const;

  void set(uint64_t seq, uint64_t times) { set({seq, seq}, times); }
  // Requires: range.first <= range.last, and room for the number of its messages in size().
  void set(store::SequenceRange range, uint64_t times);
  // Returns how many were removed.
  uint64_t erase(store::SequenceRange range);
  bool erase(uint64_t seq) { return erase({seq, seq}) > 0; }
  void clear() { runs_.clear(), size_ = 0; }

  // By the first sequence of each run.
  using Runs = std::map<uint64_t, Run>;
  const Runs& runs() const { return runs_; }

 private:
  Runs::const_iterator find(uint64_t seq) const;

  Runs runs_;
  uint64_t size_ = 0;
};

}  // namespace pipit::js
