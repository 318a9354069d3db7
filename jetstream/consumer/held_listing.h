// Asks the store for the next held jobs of keys (key_order.h). It may wait for the disk. Any thread.
//
// The store finds the jobs of a *narrow* key by the beginning of their subjects. For other keys it would pass the same messages
// once for each key, so many of them share one scan.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "jetstream/config/job_keys.h"
#include "jetstream/setup/consumer_setup.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

// How many of its held jobs a key knows at most.
inline constexpr uint64_t kNextHeld = 64;
// Fewer keys are searched for one by one.
inline constexpr size_t kScannedKeysLeast = 8;

// The question for the next held jobs of one key, and its answer.
struct HeldListing {
  std::string key, prefix;
  bool is_literal = false;  // `prefix` is the subject of all of them
  bool is_narrow = false;   // `prefix` contains the key
  // Where to look. If it finds none, the answer may raise the first sequence.
  store::SequenceRange range = {};
  uint64_t held = 0;                // an upper bound, which the answer may lower
  bool counts = false;              // make `held` exact
  std::vector<uint64_t> seqs = {};  // in a scan, the answer continues those that are given
};

// Answers them. A scan that does not count ends when the first key has its answer.
Result<void> list_held(const StreamSetup& stream, const ConsumerFilter& filter,
                       const KeyTokens& tokens, std::vector<HeldListing>& listings);

}  // namespace pipit::js
