// DiskPressure decides when a FileStore on a tight disk (DiskReserve::is_tight) spends extra writes to get space back.
//
// Usually the store copies a segment once half of it is deleted, so a copy writes no more than it frees. An eager copy may write
// 15 times what it frees, and a later copy is always cheaper. So deleted messages may take two thirds of the space that live ones
// leave, and only then is the disk short. Publishers that would outrun the eager copies are paused instead of rejected.
//
// All sizes are bytes. Except for measure(), the caller holds the store's lock.
#pragma once
#include <atomic>
#include <cstdint>

#include "jetstream/store/disk/disk_reserve.h"
#include "jetstream/store/state/state.h"

namespace pipit::js::store {

// About what the two files of a segment take beyond their contents, because of headers and partly filled pages.
inline constexpr uint64_t kFileOverhead = uint64_t{2} * kPage;
// Estimates the space that a copy of the segment frees.
uint64_t copy_gain(const Segment& segment);
// An eager copy has to free at least the sum of this over its sources.
uint64_t least_gain(const Segment& segment);

class DiskPressure {
 public:
  // [any thread] Reads the free space, which may wait for the disk. Before the first call there is no pressure.
  void measure(const DiskReserve& reserve) {
    measured_ = reserve.free_if_tight().value_or(kPlenty);
  }
  bool is_tight() const { return measured_ != kPlenty; }  // [any thread] at the latest measure()
  // Updates the answers below from the segments and the latest measure().
  void weigh(const State& state, int64_t now_ns);
  // True while the store removes the files of segments that the State no longer lists.
  void set_releasing(bool is_releasing) { is_releasing_ = is_releasing; }

  // True if writes will soon be rejected unless the store copies eagerly.
  bool is_short() const { return is_short_; }
  // The size of dead segments that justifies ending the active segment early, which releases them.
  uint64_t worth_releasing() const;
  // True if a release is about to bring space, so that another copy may be needless.
  bool awaits_release() const;
  // True if a copy or a few writes could take all free space.
  bool is_critical() const { return is_critical_; }
  // The most that may wait for the disk, so that it still fits when publishers are paused.
  uint64_t most_pending() const;

 private:
  static constexpr uint64_t kPlenty = UINT64_MAX;

  std::atomic<uint64_t> measured_{kPlenty};
  uint64_t free_ = kPlenty, dead_ = 0;
  bool is_short_ = false, is_critical_ = false, is_releasing_ = false;
};

}  // namespace pipit::js::store
