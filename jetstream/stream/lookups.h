// The stored data that a stream looks up before it accepts a publish: the last sequence of a subject, an id, a counter's
// value. A reactor asks whether that is quick. If not, a worker does the same lookups first, which fills the caches.
#pragma once
#include <cstdint>

#include "jetstream/runtime/host.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/store/vfs.h"

namespace pipit::js {

// [any thread] `now_ns` is the date of the publish. With Patience::now, it returns false if a lookup would wait for the disk
// or search for long. With Patience::wait, it also reads what the stream's limits need.
bool look_up_for_publish(const StreamSetup& stream, const HostMessage& message, int64_t now_ns,
                         store::Patience patience);

}  // namespace pipit::js
