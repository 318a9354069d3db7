// Takes over the store that a nats-server has left in the `store_dir`, before the server opens its own.
//
// A second server, which has only JetStream and the monitoring port, copies the streams into the folder `pipit.import`. Its
// store is then renamed to `pipit`, so a crash at any time is safe. nats-server's files are only
// read.
#pragma once
#include "pipit/parts.h"
#include "pipit/result.h"

namespace pipit {

struct Broker;

// Imports if JetStreamOptions::import_nats_store asks for it, and Pipit's store has never held a stream. Otherwise it
// reports nats-server's streams in the log, and to health if they have changed since an import. After an error nothing is
// imported, and the server must not start. Call it before the monitoring port is bound; it blocks until the import has ended.
// `parts` are those of the server.
Result<void> take_over_nats_store(Broker& broker, const PartList& parts);

}  // namespace pipit
