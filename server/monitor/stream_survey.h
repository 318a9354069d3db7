// Asks a StreamWatch for its figures. Also in builds without JetStream, where there are none.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>

#include "server/monitor/stream_figures.h"

namespace pipit {

struct Broker;
class StreamWatch;

std::shared_ptr<StreamWatch> make_stream_watch(int64_t minute_ns);  // null without JetStream
// [reactor 0] `then` is called there, at once or when a thread that may wait has looked. It is never called if the
// server stops first.
void look_at_streams(Broker& broker, const std::shared_ptr<StreamWatch>& watch,
                     StreamsWanted wanted, std::function<void(StoreFigures)> then);

}  // namespace pipit
