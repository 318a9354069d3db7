// RemovalLog: the sequences that the readers of a file stream have lost most recently. A running count subtracts them, so that
// it need not count its backlog again (count.cc).
//
// It records nothing before begin(), and stops when it has filled up without another call of begin(). Not thread-safe: the
// store's lock guards it.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "jetstream/store/store.h"

namespace pipit::js::store {

class RemovalLog {
 public:
  // Rises with each removal, also while nothing is recorded.
  uint64_t count() const { return count_; }
  size_t bytes() const { return 512 + runs_.size() * sizeof(Run); }  // an empty deque has a block

  // The capacity grows with the stream, because the cost of a recount does.
  void begin(uint64_t messages) {
    constexpr uint64_t kMinRuns = 1024, kMaxRuns = 65536;
    if (room_ == 0) known_after_ = count_;
    room_ = capacity_ = static_cast<uint32_t>(std::clamp(messages / 8, kMinRuns, kMaxRuns));
  }
  // No sequence of the range was removed before, but some may never have had a message.
  void add(SequenceRange range) {
    count_ += range.last - range.first + 1;
    if (room_ == 0) return;
    if (!runs_.empty() && runs_.back().last + 1 == range.first) {
      runs_.back() = {range.last, count_};
      return;
    }
    if (--room_ == 0) return runs_.clear();
    for (; runs_.size() >= capacity_; runs_.pop_front()) known_after_ = runs_.front().count;
    runs_.push_back({range.last, count_});
  }
  // Call it after a change of the readable messages whose sequences are not known, such as damage.
  void lose_track() {
    known_after_ = ++count_;
    runs_.clear();
  }

  // The sequences of `within` that were removed since count() returned `since`, in no order. Nothing: they are not known, or
  // form more than `most` ranges.
  std::optional<std::vector<SequenceRange>> find(uint64_t since, SequenceRange within,
                                                 uint64_t most) const {
    if (since != count_ && (room_ == 0 || since < known_after_)) return {};
    std::vector<SequenceRange> found;
    for (auto run = std::ranges::upper_bound(runs_, since, {}, &Run::count); run != runs_.end();
         ++run) {
      const SequenceRange range{std::max(run->last - (run->count - since - 1), within.first),
                                std::min(run->last, within.last)};
      if (range.first <= range.last) found.push_back(range);
      if (found.size() > most) return {};
      since = run->count;
    }
    return found;
  }

 private:
  // Consecutive sequences up to `last`. Their number is the difference to the previous run's `count`.
  struct Run {
    uint64_t last, count;
  };
  std::deque<Run> runs_;
  uint64_t count_ = 0, known_after_ = 0;
  uint32_t capacity_ = 0;
  uint32_t room_ = 0;  // the runs until it stops; 0: it has stopped
};

}  // namespace pipit::js::store
