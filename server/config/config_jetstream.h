// What a `jetstream` block of a configuration says.
#pragma once
#include <string>
#include <vector>

#include "server/config/config_origins.h"

namespace pipit {

// The value `v`: a block, a boolean, "enabled" or "disabled" -> the options of `origins`.
void read_jetstream(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults);
// The value of `streams` or `buckets` -> a JSON text for each element, with durations in nanoseconds and sizes in bytes.
// check_configured_streams() judges the texts.
void read_stream_list(const ConfigValue& v, std::vector<std::string>& out, ConfigOrigins& origins,
                      ConfigFaults& faults);
// What no single field of them shows.
void validate_jetstream(const Options& options, ConfigFaults& faults);

}  // namespace pipit
