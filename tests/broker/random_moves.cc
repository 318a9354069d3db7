// With PIPIT_RANDOM_MOVES=1 in the environment, the broker's reactors change their threads at random turns.
// Linked before the library, this definition is the one that counts.
#include "tests/broker/random_moves.h"

#include <memory>

#include "server/process/adjust_options.h"

namespace pipit {

std::unique_ptr<SharingRule> make_sharing_rule() {
  if (test::RandomMoves::is_wanted()) return std::make_unique<test::RandomMoves>();
  return std::make_unique<SharingRule>();
}

}  // namespace pipit
