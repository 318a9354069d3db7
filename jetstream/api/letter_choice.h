// Finds the dead letters that a replay request selects. It reads the dead-letter stream, so it may
// block on the disk. Any thread.
#pragma once
#include <string_view>

#include "jetstream/consumer/replays.h"
#include "jetstream/formats/api_types.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

// The work is bounded; ReplayOrder::next_seq is where it stopped. Returns Errc::invalid_argument
// for an invalid request.
Result<ReplayOrder> choose_letters(const StreamSetup& receiver, const StreamSetup& origin,
                                   std::string_view consumer, const ReplayRequest& request);

}  // namespace pipit::js
