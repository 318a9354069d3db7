// Copies: messages of another stream, handed to the one that mirrors or sources it, a batch at a
// time, and what became of them. Plain values.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "jetstream/store/store.h"

namespace pipit::js {

class CopyWait;

struct Copies {
  std::vector<store::StoredMessage>
      messages;  // as they are to be stored, with their origin's `seq`
  // For a mirror: its last sequence as it should be, and up to where there is nothing before the
  // first message (0: nothing is skipped).
  uint64_t last_seq = 0, skip_to = 0;
};

struct CopyOutcome {
  size_t taken = 0;                     // from the front; what was there already counts
  store::Ticket ticket = 0;             // what was taken is stored once this has committed
  store::Ticket through = 0;            // the same, or that of the removals that it causes
  uint64_t last_seq = 0;                // of a mirror, now
  bool moved = false;                   // a mirror's last sequence is another one
  bool may_lack_removals = false;       // a mirror's rollup may be unfinished even after `through`
  std::optional<Error> refused;         // why the next one was not taken
  std::shared_ptr<CopyWait> wait = {};  // not null: offer the next one when this is over
};

}  // namespace pipit::js
