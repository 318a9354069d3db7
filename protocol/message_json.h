// Writes a message as JSON, for server-sent events and history pages.
#pragma once
#include <string_view>

#include "protocol/json_writer.h"

namespace pipit::proto {

// Writes the fields "headers":{"Name":["value"]}, if there are any, and "data". A payload that is not UTF-8 is "base64".
void write_content(JsonWriter& json, std::string_view headers, std::string_view payload);

}  // namespace pipit::proto
