// Finds the dead letters that a replay request asks for. It reads the receiver, so it may wait for the disk. Any thread.
#pragma once
#include <string_view>

#include "jetstream/consumer/replays.h"
#include "jetstream/formats/api_types.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

// The work is bounded: ReplayOrder::next_seq says where it has stopped. Errc::invalid_argument: the request makes no sense.
Result<ReplayOrder> choose_letters(const StreamSetup& receiver, const StreamSetup& origin,
                                   std::string_view consumer, const ReplayRequest& request);

}  // namespace pipit::js
