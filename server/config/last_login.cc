#include "server/config/last_login.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/listener.h"
#include "pipit/mqtt.h"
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

bool has_user_without_secret(const Options& options, WayIn way) {
  const auto lacks_secret = [&](const auto& user) {
    return user.password.empty() && user.nkey.empty() && !is_default_user(options, user.name);
  };
  return has_leaf_users(options, way)
             ? std::ranges::any_of(options.leafnodes.users, lacks_secret)
             : std::ranges::any_of(options.authorization.users, lacks_secret);
}

bool confines_devices(const Options& options, WayIn way) {
  const MqttLogin* const login = mqtt_login_of(options, way);
  return login != nullptr && has_own_users(login->name) && *login != MqttLogin{.name = login->name};
}

// What `fresh` has removed so that `way` lets more clients in, or null.
const char* removed_guard(const Options& running, const Options& fresh, WayIn way) {
  const AnonymousAccess access = anonymous_access(fresh, way);
  const MqttLogin::Name name = mqtt_name_of(fresh, way);
  if (maps_certificates(running, way) && !maps_certificates(fresh, way) &&
      has_user_without_secret(fresh, way))
    return "`verify_and_map` while a user has no password";
  if (tls_of(running, way).verify && !tls_of(fresh, way).verify &&
      (access != AnonymousAccess::none || name == MqttLogin::Name::unchecked))
    return "`verify` from a port without another login";
  if (confines_devices(running, way) && !has_own_users(name) && access != AnonymousAccess::none)
    return "`mqtt_login` from a port without another login";
  if (access == AnonymousAccess::unrestricted && anonymous_access(running, way) != access)
    return "the last login of a listener";
  return nullptr;
}

}  // namespace

std::vector<std::string> keep_ports_closed(const Options& running, Options& fresh) {
  std::vector<std::string> warnings;
  const auto close_if_opened = [&](WayIn way, bool& require_login, const char* block) {
    const AnonymousAccess was = anonymous_access(running, way), now = anonymous_access(fresh, way);
    const bool is_other_user = now == AnonymousAccess::as_named_user && was == now &&
                               no_auth_user_of(fresh, way) != no_auth_user_of(running, way);
    if (now <= was && !is_other_user) return false;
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

std::string refusal_of_opening(const Options& running, const Options& fresh) {
  const char* removed = nullptr;
  if (!running.websocket.allowed_origins.empty() && fresh.websocket.allowed_origins.empty() &&
      !fresh.websocket.same_origin)
    removed = "the last of `allowed_origins`";
  for (const WayIn way : open_ways(running))
    if (removed == nullptr) removed = removed_guard(running, fresh, way);
  if (removed == nullptr) return {};
  return std::string("a running server cannot remove ")
      .append(removed)
      .append(", because that opens the port; if you intend this, restart the server");
}

}  // namespace pipit
