#include "protocol/message_json.h"

#include <map>
#include <vector>

#include "protocol/header_lines.h"
#include "protocol/utf8.h"

namespace pipit::proto {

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
