// The Drive of the broker: lightly loaded reactors share one thread, so that a message between them wakes no other thread.
// A busy reactor runs alone on a thread of its own, which is parked otherwise. Whole reactors move, between two of their turns.
//
// A third kind of thread, the balancer, calls reactors back. If a turn blocks the shared thread, the balancer also sends the
// other reactors to their own threads. It sleeps while all reactors share and no turn is stuck.
#pragma once
#include <memory>

#include "pipit/result.h"
#include "server/drive.h"
#include "server/process/sharing/sharing_rule.h"

namespace pipit {

// Returns null if there is only one reactor, and on all systems but Linux.
Result<std::unique_ptr<Drive>> make_shared_drive(ReactorLoops& loops,
                                                 std::unique_ptr<SharingRule> rule);

}  // namespace pipit
