// The log's line for a page whose origin is refused. A browser does not tell the page why it cannot connect, so only the log
// can tell this from being offline.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "pipit/options.h"

namespace pipit {

// `fault`: of net::origin_fault(). Returns the line, which names the key to change. Empty: the calling thread has had such a
// line within the last second. `now_ns` is monotonic.
std::string refused_origin_line(std::string_view fault, const WebsocketOptions& options,
                                int64_t now_ns);

inline constexpr std::string_view kOriginNotAllowed = "origin not allowed: ";

}  // namespace pipit
