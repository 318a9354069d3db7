// Reads the JSON texts of `streams` and `buckets` in the options. Any thread.
#pragma once
#include <string>
#include <string_view>

#include "jetstream/config/stream_config.h"

namespace pipit {

// Both return what is wrong with `json`, or an empty text. Unknown fields are wrong.
std::string read_declared_stream(std::string_view json, js::StreamConfig& out);
std::string read_declared_bucket(std::string_view json, js::StreamConfig& out);

}  // namespace pipit
