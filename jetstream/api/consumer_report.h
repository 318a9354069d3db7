// How consumers are reported, to clients and to monitoring. Any thread.
#pragma once
#include <cstdint>

#include "jetstream/api/consumer_api.h"
#include "jetstream/api/stream_report.h"
#include "jetstream/config/settings.h"
#include "jetstream/setup/stream_setup.h"
#include "protocol/json_writer.h"

namespace pipit::js {

enum class WithConfig : bool { no, yes };

// Writes the fields of a ConsumerInfo.
void write_consumer(proto::JsonWriter& json, const Settings& settings, const StreamSetup& stream,
                    const ConsumerState& state, int64_t now_ns, WithServer server = WithServer::yes,
                    WithConfig config = WithConfig::yes);

}  // namespace pipit::js
