// Chooses the folder of the store for a broker that has no `store_dir`.
#pragma once
#include "pipit/options.h"
#include "pipit/result.h"
#include "server/broker/broker.h"

namespace pipit {

// nats-server's temporary folder if TMPDIR is set, or if that folder is a mount point or holds streams. Otherwise the state
// folder of the service or the user, which this call creates. Empty if JetStream is off or has a `store_dir`.
// A store that an earlier release has put into StorePlace::former_temporary() or the state folder stays in use.
// Fails if the state folder is unknown or unwritable, or if both folders hold streams and TMPDIR is not set.
Result<DefaultStore> choose_default_store(const JetStreamOptions& options);
// Fails if choose_default_store() would, or if the store could not be opened there for lack of permission. Creates nothing.
Result<void> check_default_store(const JetStreamOptions& options);

}  // namespace pipit
