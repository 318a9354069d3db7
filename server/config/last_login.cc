#include "server/config/last_login.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/listener.h"
#include "pipit/options.h"
#include "server/accounts/users.h"
#include "server/accounts/way_in.h"

namespace pipit {
namespace {

// What a client without credentials gets, in ascending order.
enum class AnonymousAccess : uint8_t { none, as_named_user, unrestricted };

AnonymousAccess anonymous_access(const Options& options, WayIn way) {
  const std::string_view user = no_auth_user_of(options, way);
  if (!requires_login(options, way) || user == kGlobalUser) return AnonymousAccess::unrestricted;
  return user.empty() ? AnonymousAccess::none : AnonymousAccess::as_named_user;
}

}  // namespace

std::vector<std::string> keep_ports_closed(const Options& running, Options& fresh) {
  std::vector<std::string> warnings;
  const auto close_if_opened = [&](WayIn way, bool& require_login, const char* block) {
    if (anonymous_access(fresh, way) <= anonymous_access(running, way)) return false;
    require_login = true;
    warnings.push_back(std::string("The last login of ")
                           .append(block)
                           .append(" was removed, so its ports stay closed to clients without a "
                                   "login; to open them, restart the server"));
    return true;
  };
  // The other blocks fall back on the top level, so it comes first. A no_auth_user that the operator adds there is intended.
  if (Authorization& top = fresh.authorization;
      anonymous_access(fresh, kNatsTcp) == AnonymousAccess::unrestricted &&
      close_if_opened(kNatsTcp, top.require_login, "`authorization`"))
    top.no_auth_user.clear();  // kGlobalUser, if any
  if (running.websocket.authorization.required() && !fresh.websocket.authorization.required())
    close_if_opened(kNatsWebsocket, fresh.websocket.authorization.require_login, "`websocket`");
  if (running.mqtt.authorization.required() && !fresh.mqtt.authorization.required())
    close_if_opened(kMqttTcp, fresh.mqtt.authorization.require_login, "`mqtt`");
  if (has_leaf_users(running, kLeafTcp) && !has_leaf_users(fresh, kLeafTcp))
    close_if_opened(kLeafTcp, fresh.leafnodes.require_login, "`leafnodes`");
  return warnings;
}

}  // namespace pipit
