// Replays: the dead letters that were returned to one consumer, from the replay request until they
// are deleted.
//
// The queue may have been created again or restored, so a job's sequence may belong to another job now or later. So a replay is
// pending under an id that lies far from the sequences of the stream. Clients see the job's own sequence, and a mark in the ack
// subject (AckSubject::is_replay) tells their answers from those to the other job. Replays that 63a3ef68 has stored have the job's sequence as their id,
// and no mark.
//
// No I/O. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/store/varint.h"

namespace pipit::js {

// The dead letters that a replay request has selected, and the counts for its response.
struct ReplayOrder {
  static constexpr size_t kMost = 10'000;  // per consumer

  struct Letter {
    uint64_t letter = 0, job = 0;
    int64_t ts_ns = 0;         // the dead letter's timestamp
    std::string subject = {};  // empty: the job is not in its stream any more
  };
  std::vector<Letter> letters = {};
  int64_t home_ns = 0;  // StreamSetup::life_ns() of the dead-letter stream
  uint64_t replayed = 0;
  struct Skipped {
    uint64_t missing = 0;    // there is no such message
    uint64_t foreign = 0;    // not a dead letter of this consumer
    uint64_t replaying = 0;  // it was replayed before, and is not done yet
    uint64_t queued = 0;     // the consumer has still to deal with the job in its stream
  } skipped = {};
  uint64_t next_seq = 0;  // the letter with which another request has to continue; 0: none
};

struct Replay {
  uint64_t letter = 0;  // the dead letter's sequence
  int64_t home_ns = 0;  // as in ReplayOrder
  // The sequence and time in the ack subjects of its deliveries. The pair is unique.
  uint64_t job = 0;
  int64_t ts_ns = 0;
};

class Replays {
 public:
  static constexpr size_t kBytesOfEach = 272;

  // Returns all replays, by id.
  const std::map<uint64_t, Replay>& all() const { return all_; }
  // Returns null for an unknown id.
  const Replay* find(uint64_t id) const {
    const auto found = all_.find(id);
    return found == all_.end() ? nullptr : &found->second;
  }
  // Returns the id of the replay with this sequence and time, or 0.
  uint64_t id_of(uint64_t job, int64_t ts_ns) const;
  bool has_letter(int64_t home_ns, uint64_t letter) const {
    return letters_.contains({home_ns, letter});
  }
  // Returns the ids of the first queued replays, in the order of their dead letters.
  std::vector<uint64_t> queued(size_t most) const;
  bool has_queued() const { return !queue_.empty(); }
  // The number of replayed jobs that were not delivered yet.
  size_t undelivered() const { return all_.size() - delivered_.size(); }

  // `position`: the last sequence of the stream that the consumer has delivered.
  void add(Replay replay, uint64_t position);
  // take_changes() omits these two calls, because the DeliveryState stores which jobs were delivered.
  void dequeue(uint64_t id);
  void deliver(uint64_t id) { dequeue(id), delivered_.insert(id); }
  void erase(uint64_t id);

  // As in PendingDeadLetters. apply() returns false for a kind of record that is not its own.
  void encode(std::string& out) const;
  void take_changes(std::string& out) { out += std::exchange(changes_, {}); }
  bool apply(char kind, VarintReader& reader);

 private:
  void put(uint64_t id, const Replay& replay);

  std::map<uint64_t, Replay> all_;
  std::map<std::pair<int64_t, uint64_t>, uint64_t> ids_;  // by time and job
  std::set<std::pair<int64_t, uint64_t>> letters_;        // dead-letter stream and sequence
  std::set<std::pair<uint64_t, uint64_t>> queue_;         // letter and id
  std::set<uint64_t> delivered_;
  uint64_t added_ = 0;
  std::string changes_;
};

}  // namespace pipit::js
