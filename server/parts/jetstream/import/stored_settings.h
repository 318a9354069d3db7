// Settings that nats-server has stored and opens, although it would refuse them in a request today. Pure.
#pragma once
#include "jetstream/config/stream_config.h"
#include "jetstream/transfer/files_to_backup.h"

namespace pipit {

// Corrects such settings without changing which messages the stream stores.
void mend_stored_stream(js::StreamConfig& config);
// Moves the consumers that cannot run on `stream` to `damaged_consumers`. nats-server starts without them, too.
void drop_invalid_consumers(const js::StreamConfig& stream, js::FilesSurvey& files);

}  // namespace pipit
