#include "server/ingress/refused_origin.h"

#include <cstdint>
#include <string>
#include <string_view>

#include "server/auth/logins.h"
#include "server/broker/reactor.h"

namespace pipit {

std::string refused_origin_line(std::string_view fault, Reactor& reactor) {
  const uint64_t refusals =
      Logins::of(reactor.broker()).abuse.count(AbuseGuard::Limit::origins, reactor.now_ns());
  if (refusals == 0) return {};
  std::string line = std::string(kOriginNotAllowed).append(fault);
  line += ". If the page is yours, list its origin in `allowed_origins` of `websocket`";
  if (reactor.settings().options.websocket.same_origin) line += ", and remove `same_origin`";
  if (refusals > 1)
    line += " (" + std::to_string(refusals - 1) + " earlier refusals were not logged)";
  return line;
}

}  // namespace pipit
