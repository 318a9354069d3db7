// Header blocks that the broker changes before it stores or sends them. A block that has no line
// left becomes empty, as a message without headers has it; an empty one is begun. Lines that stay
// keep their bytes and their order. Names are matched exactly.
#pragma once
#include <functional>
#include <string>
#include <string_view>

namespace pipit::proto {

class LenientHeaders;

// A well-formed block of the valid lines for which `keeps` returns true, even if there is none. `headers` may be any bytes.
std::string block_of_lines(std::string_view headers,
                           const std::function<bool(const LenientHeaders&)>& keeps);

// Behind what is there.
void append_header(std::string& block, std::string_view name, std::string_view value);
// In the place of the first line of that name, else appended.
void set_header(std::string& block, std::string_view name, std::string_view value);
// For headers that only the server may set: replaces all lines that a client could read as `name` by one.
// `block` may be any bytes, and becomes well formed.
void replace_headers(std::string& block, std::string_view name, std::string_view value);
// Every line of that name.
void remove_header(std::string& block, std::string_view name);
// Every line whose name begins so.
void remove_headers_beginning(std::string& block, std::string_view prefix);

}  // namespace pipit::proto
