// Measures one workload on Pipit's subject trie. Times are wall times, so the machine must be idle.
#pragma once
#include <cstddef>
#include <cstdint>

#include "bench/routing/workloads.h"

namespace pipit::routing {

inline constexpr int kRunMs = 100;
inline constexpr uint32_t kOpenInboxes = 100;  // of each reader, if inboxes change

struct Settings {
  // Each reader gets the cache of one of this many reactors. With several, results are kept for another.
  uint32_t reactors = 1;
  uint32_t readers = 1;  // threads; at most Epoch::kMaxSlots
  uint32_t runs = 5;     // of kRunMs each
  bool writer = false;   // another thread subscribes and unsubscribes without a pause
};

struct Timing {
  double ns = 0;          // of one lookup: the median of the runs
  double spread = 0;      // the slowest run minus the fastest, divided by the median
  double per_second = 0;  // of all readers together
};

struct Measurement {
  size_t distinct_subjects = 0;
  size_t counted_subjects = 0;  // the first ones of the list; all, unless that takes too long
  uint64_t subscribers = 0;     // of the counted subjects, with each member of a queue group
  uint64_t receivers = 0;       // the same, with each queue group as one
  Timing cached, uncached, hashed;
  double hit_rate = 0;
  double changes_per_second = 0;                // of the writer
  double add_ns = 0, remove_ns = 0, bytes = 0;  // for each subscription
};

// Neither list of the workload may be empty.
Measurement measure(const Workload& workload, const Settings& settings);

}  // namespace pipit::routing
