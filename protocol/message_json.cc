#include "protocol/message_json.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <vector>

#include "protocol/header_lines.h"
#include "protocol/utf8.h"

namespace pipit::proto {
namespace {

bool is_utf8(std::string_view text) {
  while (!text.empty()) {
    const auto* const odd =
        std::ranges::find_if(text, [](char c) { return static_cast<unsigned char>(c) >= 0x80; });
    text.remove_prefix(static_cast<size_t>(odd - text.begin()));
    if (text.empty()) return true;
    const size_t size = utf8_sequence_size(text);
    if (size == 0) return false;
    text.remove_prefix(size);
  }
  return true;
}

}  // namespace

void write_content(JsonWriter& json, std::string_view headers, std::string_view payload) {
  std::map<std::string_view, std::vector<std::string_view>> by_name;
  for_each_header(headers, [&by_name](std::string_view name, std::string_view value) {
    by_name[name].push_back(value);
  });
  if (!by_name.empty()) {
    json.key("headers").begin_object();
    for (const auto& [name, values] : by_name) {
      json.key(name).begin_array();
      for (const std::string_view value : values) json.value(value);
      json.end_array();
    }
    json.end_object();
  }
  if (is_utf8(payload))
    json.field("data", payload);
  else
    json.key("base64").base64(payload);
}

}  // namespace pipit::proto
