// CatchUp: decides when a reader that has not reached the end of a growing stream has nevertheless received a complete history.
//
// The reader's target is the last sequence at some moment. If the stream removes a message after that moment, its replacement may
// lie beyond the target, so the target moves to the new end.
#pragma once
#include <cstdint>

#include "jetstream/store/store.h"

namespace pipit::history {

class CatchUp {
 public:
  // `position`: the reader has all matching messages up to this sequence. `now`: the current state, always of the same stream.
  bool is_complete(uint64_t position, const js::store::CommittedState& now) {
    if (now.removals != removals_) {
      removals_ = now.removals;
      target_ = now.last_seq;
    }
    return position >= target_;
  }

 private:
  uint64_t target_ = UINT64_MAX;
  uint64_t removals_ = UINT64_MAX;  // of the stream, when target_ was set
};

}  // namespace pipit::history
