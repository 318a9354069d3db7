#include "server/ingress/refused_origin.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace pipit {

std::string refused_origin_line(std::string_view fault, const WebsocketOptions& options,
                                int64_t now_ns) {
  constexpr int64_t kPauseNs = 1'000'000'000;
  thread_local int64_t next_line_ns = 0;
  thread_local uint64_t omitted = 0;
  if (now_ns < next_line_ns) {
    ++omitted;
    return {};
  }
  next_line_ns = now_ns + kPauseNs;
  std::string line = std::string(kOriginNotAllowed).append(fault);
  line += ". If the page is yours, list its origin in `allowed_origins` of `websocket`";
  if (options.same_origin) line += ", and remove `same_origin`";
  if (const uint64_t count = std::exchange(omitted, 0); count > 0)
    line += " (" + std::to_string(count) + " earlier refusals were not logged)";
  return line;
}

}  // namespace pipit
