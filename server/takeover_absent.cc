// A build without JetStream has no store to import into.
#include "server/takeover.h"

namespace pipit {

Result<void> take_over_nats_store(Broker&) { return {}; }

}  // namespace pipit
