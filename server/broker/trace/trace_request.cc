#include "server/broker/trace/trace_request.h"

#include <algorithm>
#include <map>
#include <vector>

#include "protocol/ascii.h"
#include "protocol/json_writer.h"

namespace pipit {
namespace {

// Calls `visit(name, value)` for each line of a header block that has both.
template <class Visit>
void for_each_header(std::string_view block, Visit&& visit) {
  for (size_t end = block.find("\r\n"); end != block.npos;) {
    const size_t begin = end + 2;
    end = block.find("\r\n", begin);
    const std::string_view line = block.substr(begin, end == block.npos ? end : end - begin);
    const size_t colon = line.find(':');
    if (end == block.npos || colon == line.npos) return;
    const std::string_view value = proto::trimmed(line.substr(colon + 1));
    if (colon > 0 && !value.empty()) visit(line.substr(0, colon), value);
  }
}

// The last field of the W3C's "version-trace-parent-flags" has the bit "sampled".
bool asks_for_sample(std::string_view value) {
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  if (std::ranges::count(value, '-') != 3) return false;
  const std::string flags = proto::lowered(value.substr(value.rfind('-') + 1));
  return flags.size() == 2 && kHexDigits.find(flags[0]) != kHexDigits.npos &&
         kHexDigits.find(flags[1]) != kHexDigits.npos && kHexDigits.find(flags[1]) % 2 == 1;
}

}  // namespace

TraceRequest::TraceRequest(std::string_view headers) {
  bool says_whether_only = false;
  for_each_header(headers, [&](std::string_view name, std::string_view value) {
    if (name == kDestination && destination.empty()) {
      destination = value;
    } else if (name == "Nats-Trace-Only" && !says_whether_only) {
      says_whether_only = true;
      const std::string word = proto::lowered(value);
      only = word == "1" || word == "true" || word == "on";
    } else if (proto::lowered(name) == "traceparent") {
      sampled |= asks_for_sample(value);
    }
  });
  if (destination.empty())
    only = false;
  else
    sampled = false;
  if (destination == kDisabled) *this = TraceRequest({});
}

std::string headers_as_json(std::string_view headers) {
  std::map<std::string_view, std::vector<std::string_view>> values;
  for_each_header(headers, [&](std::string_view name, std::string_view value) {
    values[name].push_back(value);
  });
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object();
  for (const auto& [name, all] : values) {
    json.key(name).begin_array();
    for (const std::string_view value : all) json.value(value);
    json.end_array();
  }
  json.end_object();
  return text;
}

}  // namespace pipit
