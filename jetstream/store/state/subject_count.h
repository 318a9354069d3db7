// SubjectCount: what a stream knows about its number of subjects.
//
// SubjectCounter counts them in rounds. A round consists of slices, each for a range of hashes. From the moment at which a
// slice begins, the State tracks the subjects of its range that appear or vanish, so a round is exact beside a writer.
// The State stops tracking when that would slow publishers down. Not thread-safe: the store's lock guards it.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>

namespace pipit::js::store {

class SubjectCount {
 public:
  // ---- For the State.
  bool is_tracked() const { return is_tracked_; }
  bool tracks(uint64_t hash) const { return is_tracked_ && hash <= through_; }
  void change(int64_t subjects) { sum_ += subjects; }
  void lose_track() { is_tracked_ = false; }
  // Returns false if tracking has used up its index lookups until the next request.
  bool take_lookup() { return lookups_ > 0 && lookups_-- > 0; }

  // ---- For SubjectCounter.
  bool is_exact() const { return is_tracked_ && is_finished_; }
  // The result of the last finished round, with the changes that were tracked since.
  uint64_t latest() const {
    return is_finished_ ? static_cast<uint64_t>(std::max<int64_t>(sum_, 0)) : previous_;
  }
  void allow_lookups() { lookups_ = kLookups; }
  void begin_round() {
    previous_ = latest();
    sum_ = 0;
    is_finished_ = false;
    is_tracked_ = true;
    allow_lookups();
  }
  // The hash at which the next slice begins. Nothing: no round waits for a slice.
  std::optional<uint64_t> next_hash() const { return next_hash_; }
  // Returns the number of the slice. Earlier slices that still run are ignored when they end.
  uint64_t begin_slice(uint64_t through_hash) {
    through_ = through_hash;
    next_hash_.reset();
    return ++slice_;
  }
  void finish_slice(uint64_t slice, uint64_t subjects) {
    if (slice != slice_) return;
    sum_ += static_cast<int64_t>(subjects);
    is_finished_ = through_ == UINT64_MAX;
    if (!is_finished_) next_hash_ = through_ + 1;
  }
  // Ends the round without a result. The stream has at least `found` subjects.
  void abandon_slice(uint64_t slice, uint64_t found) {
    if (slice != slice_) return;
    previous_ = std::max(previous_, found);
    lose_track();
  }

  // The state that decides when SubjectCounter counts in the background.
  struct Schedule {
    bool is_watched = false;    // a client has asked since the start, and no read has failed since
    bool is_requested = false;  // a client has got an inexact answer since the last round began
    uint64_t large_at =
        0;              // the stream's messages when a quick count was last known to be impossible
    uint64_t work = 0;  // of a whole round, as the last slice suggests; 0: not known
    uint64_t seen_ticket = 0;  // the stream's last change at the previous check
  } schedule;

 private:
  static constexpr uint32_t kLookups = 4096;  // a few microseconds each

  int64_t sum_ = 0;
  uint64_t previous_ = 0, through_ = 0, slice_ = 0;
  std::optional<uint64_t> next_hash_;
  uint32_t lookups_ = 0;
  bool is_tracked_ = false, is_finished_ = false;
};

}  // namespace pipit::js::store
