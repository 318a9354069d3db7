// Rewinds the stored consumers of work queues and interest streams to the messages that a repair has restored
// (store/restored_ranges.h). Such a stream would otherwise delete the messages that its consumers passed while they were missing.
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

// [start, before the store has a thread] The new states are durable when it returns. After an error the streams must not be
// opened. The next start repeats a call that has failed or was killed.
Result<void> rewind_consumers(store::Vfs& vfs, store::FileStore& files, InternalStreams& internal);

}  // namespace pipit::js
