// Reads a stream's backup, in the format of nats-server 2.15 or the previous one. The input is
// untrusted: an invalid or incomplete backup causes an error.
#pragma once
#include "jetstream/archive/byte_stream.h"
#include "jetstream/transfer/restore_sink.h"

namespace pipit::js {

// `from` supplies the compressed backup. Returns Errc::invalid_argument if it is invalid or
// incomplete; other errors come from `from` and `to`. It stops at the end of the backup, even if
// `from` has more bytes.
Result<void> read_backup(archive::ByteSource& from, RestoreSink& to);

}  // namespace pipit::js
