// Replays: the dead letters that one consumer has got back, from the request until their letters are deleted. Jobs are named
// by their sequences in the consumer's stream, letters by theirs in the receiver. No I/O. One thread.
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

// The letters that a request has chosen, and the figures of its answer.
struct ReplayOrder {
  static constexpr size_t kMost = 10'000;  // in a consumer

  struct Letter {
    uint64_t letter = 0, job = 0;
    std::string subject = {};  // empty: the job is not in its stream any more
  };
  std::vector<Letter> letters = {};
  uint64_t replayed = 0, skipped = 0;
  uint64_t next_seq = 0;  // the letter with which another request has to continue; 0: none
};

class Replays {
 public:
  // The first byte of its records.
  static constexpr char kRecord = 'r';
  static constexpr size_t kBytesOfEach = 144;

  // The letter of each job.
  const std::map<uint64_t, uint64_t>& all() const { return letters_; }
  // 0: this job is not replayed.
  uint64_t letter_of(uint64_t job) const;
  // StreamSetup::life_ns() of the receiver that has the letters.
  int64_t receiver_ns() const { return receiver_ns_; }
  // The first jobs that were not dequeued, in the order of their letters.
  std::vector<uint64_t> queued(size_t most) const;
  bool has_queued() const { return !queue_.empty(); }
  // The jobs that were not delivered yet.
  size_t undelivered() const { return letters_.size() - delivered_.size(); }

  void add(uint64_t job, uint64_t letter, int64_t receiver_ns);
  // These two are not among the changes: the DeliveryState says which jobs were delivered.
  void dequeue(uint64_t job) { queue_.erase({letter_of(job), job}); }
  void deliver(uint64_t job) { dequeue(job), delivered_.insert(job); }
  void erase(uint64_t job);

  // As in DyingJobs.
  void encode(std::string& out) const;
  void take_changes(std::string& out) { out += std::exchange(changes_, {}); }
  void apply(VarintReader& reader);

 private:
  void put(uint64_t job, uint64_t letter);
  void write(std::string& out, uint64_t job, uint64_t letter) const;

  std::map<uint64_t, uint64_t> letters_;
  std::set<std::pair<uint64_t, uint64_t>> queue_;  // letter and job
  std::set<uint64_t> delivered_;
  int64_t receiver_ns_ = 0;
  std::string changes_;
};

}  // namespace pipit::js
