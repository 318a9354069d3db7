// Rewinds the stored consumers of work queues and interest streams to the messages that a repair has restored
// (restored_ranges.h). Such a stream would otherwise delete the messages that its consumers passed while they were missing.
#pragma once
#include "jetstream/config/internal_streams.h"
#include "jetstream/store/vfs.h"
#include "pipit/result.h"

namespace pipit::js {
namespace store {
class FileStore;
}

// A record of Jobs with one sequence: the jobs after it are no longer held, because the consumer reads them again.
inline constexpr char kRewindRecord = 'b';

// The error text for consumers that wait for their rewind.
inline constexpr const char* kAwaitsRewind =
    "Pipit cannot rewind them to the restored messages until the disk accepts writes";

// [start, before the store has a thread] Makes the new states durable, on a full disk in the store's reserve. If the disk
// rejects them, it sets `internal.hold_consumers`, which finishes the work once the disk accepts writes. Until then the affected streams
// have no consumers, and their retention deletes nothing. `vfs` and `files` outlive `internal`.
//
// An error means that a read has failed, and the streams must not be opened. The next start repeats an unfinished rewind.
Result<void> rewind_consumers(store::Vfs& vfs, store::FileStore& files, InternalStreams& internal);

}  // namespace pipit::js
