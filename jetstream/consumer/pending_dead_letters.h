// PendingDeadLetters: a consumer's "dying" jobs, which have failed permanently and whose dead
// letters are not committed yet. It also holds finished replays whose dead letters still have to be
// deleted. No I/O. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/consumer/letter_order.h"
#include "jetstream/store/varint.h"

namespace pipit::js {

class PendingDeadLetters {
 public:
  // The first byte of each record that this class writes.
  static constexpr char kRecord = 'd';

  size_t size() const { return places_.size(); }
  bool empty() const { return places_.empty(); }
  // Returns null if the job has no entry.
  const Death* find(uint64_t seq) const;
  // Returns the first entries, ordered by kind and then by time of failure.
  std::vector<Death> first(size_t most) const;
  // The number of jobs that only wait for the deletion of their dead letters.
  size_t deletions() const {
    return static_cast<size_t>(
        std::distance(deaths_.begin(), deaths_.lower_bound({Death::Kind::replacement, 0})));
  }
  size_t parked() const { return parked_; }
  // The lowest sequence of the jobs that are not replayed; 0: there is none.
  uint64_t first_job() const;
  size_t memory_bytes() const { return bytes_; }

  // Assigns Death::number, and replaces an earlier entry of the same job.
  void add(Death death, int64_t now_ns);
  void erase(uint64_t seq);
  // Sets Death::is_replay and Death::is_parked for the job.
  void mark(uint64_t seq, bool is_replay, bool is_parked);
  // A replayed job's new dead letter needs space if the old one is in another stream. The job is
  // then queued as Kind::first_letter, so that it does not block jobs that need no space.
  void set_needs_room(uint64_t seq, bool needs_room);

  // encode() appends records for all jobs, and take_changes() for the changes since its last call.
  void encode(std::string& out) const;
  void take_changes(std::string& out) { out += std::exchange(changes_, {}); }
  // Applies one record, whose first byte (kRecord) the caller has consumed. Stores may hold a death of the sequence 0, whose
  // text consists of other records. It leaves the reader at the first of them.
  void apply(VarintReader& reader);

 private:
  using Place = std::pair<Death::Kind, uint64_t>;  // the kind and Death::number

  void put(Death death, bool needs_room = false);
  bool remove(uint64_t seq);

  std::map<Place, Death> deaths_;
  std::map<uint64_t, Place> places_;  // by the sequence of the job
  uint64_t last_number_ = 0;
  size_t bytes_ = 0, parked_ = 0;
  std::string changes_;
};

}  // namespace pipit::js
