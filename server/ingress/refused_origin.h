// The log's line for a page whose origin is refused. A browser does not tell the page why it cannot connect, so only the log
// can tell this from being offline.
#pragma once
#include <string>
#include <string_view>

namespace pipit {

class Reactor;

// [that reactor] `fault`: of net::origin_fault(). Returns the line, which names the key to change. Empty: the server has had
// such a line within the last second.
std::string refused_origin_line(std::string_view fault, Reactor& reactor);
// [that reactor] Returns `line` with the number of refusals that were not logged, or an empty string as above.
std::string throttled_refusal(std::string line, Reactor& reactor);

inline constexpr std::string_view kOriginNotAllowed = "origin not allowed: ";
inline constexpr std::string_view kListTheOrigin =
    "list its origin in `allowed_origins` of `websocket`, and reload. That list must be complete, "
    "because it refuses all other pages, including those of this server";

}  // namespace pipit
