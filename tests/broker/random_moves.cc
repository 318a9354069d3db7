// With PIPIT_RANDOM_MOVES=1 in the environment, the broker's reactors change their threads at random turns.
// Linked before the library, this definition is the one that counts.
#include "tests/broker/random_moves.h"

#include <cstdlib>
#include <memory>
#include <string_view>

#include "server/process/adjust_options.h"

namespace pipit {

std::unique_ptr<SharingRule> make_sharing_rule() {
  const char* const value = std::getenv("PIPIT_RANDOM_MOVES");  // NOLINT(concurrency-mt-unsafe)
  if (value != nullptr && std::string_view(value) == "1")
    return std::make_unique<test::RandomMoves>();
  return std::make_unique<SharingRule>();
}

}  // namespace pipit
