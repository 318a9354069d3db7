// PurgedStreams: the deleted and fully purged streams whose payloads may still be in files, and the time of the compaction
// round that removes them (compaction.h).
//
// A round begins 10 s after the latest logged deletion or purge, so that a series of them shares one. The first of a series waits
// for at most 10 minutes. Rounds that rewrite more than 1/16 of a segment that other streams have stored since the previous round
// are limited to one in 10 minutes, after a burst of three.
//
// The file `purged` carries the list across a checkpoint; a start finds later entries in the log, and begins a round at once.
// If the file cannot be written, a restart leaves these payloads to the regular steps.
//
// Any thread, with or without the store's locks, unless a method says otherwise. Times are monotonic.
#pragma once
#include <cstdint>
#include <map>
#include <mutex>

#include "jetstream/store/records/record.h"
#include "jetstream/store/store.h"
#include "jetstream/store/vfs.h"

namespace pipit::js::store {

class PurgedStreams {
 public:
  static constexpr const char* kName = "purged";
  static constexpr int64_t kQuietNs = 10'000'000'000, kRestNs = 600'000'000'000;
  struct Purge {
    uint64_t through = 0;  // the last deleted sequence
    Ticket ticket = 0;     // the deletion is certain once this is written
  };
  using List = std::map<StreamId, Purge>;

  // `vfs` outlives this. Without `is_on`, the list stays empty.
  PurgedStreams(Vfs& vfs, bool is_on) : vfs_(vfs), is_on_(is_on) {}

  // These two are for recovery. replay() ignores records that do not delete all messages of their stream.
  void load();
  void replay(const Record& record);

  // `is_logged`: the log has a record from which replay() learns the same.
  void add(StreamId id, Purge purge, bool is_logged, int64_t now_ns);
  // [without the store's lock] Writes the file if the list has changed. Call it before each checkpoint.
  void save();
  // [without the store's lock] The same, but only for entries that a crash would lose.
  void save_unlogged();

  bool is_due(int64_t now_ns);
  // Returns the streams of the round. Those with a ticket above `written` also stay for the next one.
  List begin_round(Ticket written, int64_t now_ns);
  // The round rewrites messages that other streams have stored since the previous round.
  void charge_round(int64_t now_ns);
  // [without the store's lock] A round that is not complete is repeated later.
  void end_round(const List& round, bool is_complete, int64_t now_ns);

 private:
  static constexpr int64_t kNever = INT64_MAX, kAtOnce = INT64_MIN;

  Vfs& vfs_;
  const bool is_on_;
  std::mutex file_mutex_;  // taken before mutex_
  std::mutex mutex_;       // guards the members below
  List list_;
  bool is_changed_ = false, has_unlogged_ = false;        // since the last save
  int64_t quiet_at_ns_ = kNever, latest_at_ns_ = kNever;  // the earlier one begins the next round
  int64_t rested_at_ns_ = 0;                              // each charged round adds kRestNs
};

}  // namespace pipit::js::store
