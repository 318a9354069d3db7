// Reads the JSON texts of `streams` and `buckets` in the options. Any thread.
#pragma once
#include <string>
#include <string_view>

#include "jetstream/config/stream_config.h"

namespace pipit {

// Both return an error text, which is empty on success. Unknown fields are errors.
std::string read_declared_stream(std::string_view json, js::StreamConfig& out);
std::string read_declared_bucket(std::string_view json, js::StreamConfig& out);

}  // namespace pipit
