#include "server/ingress/refused_origin.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "server/auth/logins.h"
#include "server/broker/reactor.h"

namespace pipit {

std::string refused_origin_line(std::string_view fault, Reactor& reactor) {
  std::string line = std::string(kOriginNotAllowed).append(fault);
  line.append(". If the page is yours, ").append(kListTheOrigin);
  if (reactor.settings().options.websocket.same_origin)
    line += ". First remove `same_origin`, which needs a restart";
  return throttled_refusal(std::move(line), reactor);
}

std::string throttled_refusal(std::string line, Reactor& reactor) {
  const uint64_t refusals =
      Logins::of(reactor.broker()).abuse.count(AbuseGuard::Limit::origins, reactor.now_ns());
  if (refusals == 0) return {};
  if (refusals > 1)
    line += " (" + std::to_string(refusals - 1) + " earlier refusals were not logged)";
  return line;
}

}  // namespace pipit
