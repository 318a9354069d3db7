// TurnQueue: the consumers of one shard that wait for room to deliver, and the order in which they get it.
//
// Each bottleneck of the host has its own line, so a stalled client delays only the consumers that deliver to it. A line is ordered
// by the bytes that its consumers have delivered recently, fewest first, and then by arrival. Arrival alone would be unfair,
// because a full window or a read from the disk can end a turn after any number of bytes.
//
// Used on the shard's reactor. It never dereferences its pointers.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <tuple>
#include <vector>

#include "jetstream/runtime/host.h"

namespace pipit::js {

class Consumer;
class Consumers;

class TurnQueue {
 public:
  // While a consumer runs, these two record what it delivers, and what stops it.
  void count(size_t bytes) { turn_bytes_ += bytes; }
  std::vector<Bottleneck>& bottlenecks() { return met_; }
  // Call it after each run of a consumer. The consumer then waits in the lines of the bottlenecks that it has met.
  void end_turn(Consumers* owner, Consumer* consumer) {
    if (!met_.empty() || !entries_.empty()) requeue(owner, consumer);
    turn_bytes_ = 0;
  }
  // Call it before a consumer is destroyed.
  void forget(Consumer* consumer);

  void open(Bottleneck bottleneck);
  bool has_open() const { return !opened_.empty(); }
  // Runs the consumers of each opened line in order, until one of them meets that bottleneck or kSharedBottleneck.
  // `run` has to call end_turn().
  void serve(const std::function<void(Consumers* owner, Consumer* consumer)>& run);

 private:
  struct Entry {
    Consumers* owner = nullptr;
    uint64_t position = 0;  // on the scale of clock_; each delivered byte adds 1
    uint64_t arrival = 0;
    std::vector<Bottleneck> awaited;
  };
  using Place = std::tuple<Bottleneck, uint64_t, uint64_t>;  // with position and arrival

  void requeue(Consumers* owner, Consumer* consumer);
  void leave_lines(Entry& entry);

  std::map<Consumer*, Entry> entries_;  // of the consumers that have ever waited
  std::map<Place, Consumer*> lines_;
  std::vector<Bottleneck> met_, opened_;
  std::vector<Bottleneck> interrupted_;  // lines that continue when kSharedBottleneck opens
  uint64_t turn_bytes_ = 0;
  uint64_t clock_ = 0;  // the position that the leading consumers have reached
  uint64_t arrivals_ = 0;
};

}  // namespace pipit::js
