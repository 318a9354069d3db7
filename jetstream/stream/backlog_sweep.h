// BacklogSweep: deletes the backlog that consumers of an interest stream have released by a deletion, an expiry, a reset or a new
// filter, and reports when that is committed. Interest decides about each message, a bounded number in each turn.
//
// It works in rounds. A release joins the next round, so further releases and acknowledgements cannot delay the running one. Each
// release has a note in the ConsumerLog until its round is committed, so a start after a crash repeats it.
//
// Owned by the stream's Consumers, on its reactor. Other threads hold weak pointers only.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "jetstream/consumer/interest.h"
#include "protocol/instant.h"

namespace pipit::js {

class Shard;
class Stream;

class BacklogSweep : public std::enable_shared_from_this<BacklogSweep> {
 public:
  BacklogSweep(Shard& shard, Stream& stream, Interest::Ask ask);

  // Examines the messages of `range` that `filter` takes; null: all of them.
  void release(store::SequenceRange range, Interest::Filter filter);
  // Counts the calls of release() that have left work to do.
  uint64_t releases() const { return releases_; }
  // Calls `then` when all earlier releases are committed, perhaps at once. If the disk fails two rounds, `is_gone` is false, and
  // the sweep keeps trying.
  void when_done(std::function<void(bool is_gone)> then);
  // True while a disk error keeps a released backlog in the stream.
  bool has_failed() const { return has_failed_; }
  bool is_idle() const { return !running_ && !next_; }
  // [late in a turn] `consumers`: how many the stream has. Returns true if it needs another call after a while, because the disk has
  // failed.
  bool run(RecentMessages& recent, size_t consumers);
  // The stream closes: calls all functions that wait. The owner must destroy this object next.
  void abandon();

 private:
  struct Waiter {
    std::function<void(bool is_gone)> then;
    bool has_retried = false;
  };
  struct Round {
    explicit Round(const Interest::Ask& ask) : interest(ask) {}

    Interest interest;
    std::vector<Waiter> waiters;
    uint64_t last_note = 0;  // its sequence in the ConsumerLog
    uint64_t failures = 0;   // Progress::failures() when the round began
    int waits = 0;           // for reads and commits
    store::Ticket purged = 0;
    bool covers_all = false;     // a release had no filter
    bool is_incomplete = false;  // the disk has failed to read or to delete messages
    bool has_removals = false;   // it depends on removals that a failed write can undo
    bool is_committed = false;   // once `waits` is 0
  };

  Round& next_round();
  void begin_round(size_t consumers);
  void end_round();
  void read(Interest::FarRead wanted);
  void await(store::Ticket ticket);
  void end_wait();
  bool is_read_only() const;
  store::StreamId notes() const;

  Shard& shard_;
  Stream& stream_;
  const Interest::Ask ask_;
  std::unique_ptr<Round> running_, next_;
  uint64_t releases_ = 0;
  bool has_failed_ = false;  // in the latest round
  Instant retry_at_;         // before this, a round begins only if somebody waits for it
};

}  // namespace pipit::js
