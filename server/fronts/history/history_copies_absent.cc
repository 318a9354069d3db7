// A build without JetStream refuses a configuration with `rooms`.
#include "server/fronts/history/history_copies.h"

namespace pipit::fronts {

void add_history_copies(Front&) {}

}  // namespace pipit::fronts
