#include "server/parts/mqtt/sessions/session_permissions.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/accounts/account.h"
#include "server/auth/mqtt_login_authenticator.h"
#include "server/parts/mqtt/sessions/filters.h"

namespace pipit::mqtt {
namespace {

using PermissionsRef = std::shared_ptr<const PermissionSet>;

bool has_shared_subscription(const Session& session) {
  constexpr std::string_view kPrefix = "$share/";
  const auto first = session.subscriptions.lower_bound(kPrefix);
  return first != session.subscriptions.end() && first->filter.starts_with(kPrefix);
}

bool set_group_permissions(Session& session, PermissionsRef permissions) {
  if (!has_shared_subscription(session)) permissions = nullptr;
  if (permissions == session.access.group_permissions()) return false;
  session.access.set_group_permissions(std::move(permissions));
  for (const SessionSubscription& sub : session.subscriptions) sub.without_parent = false;
  return true;
}

// An empty list covers all subjects. Both lists are sorted.
bool widen_readable(SessionAccess& access, const std::vector<std::string>& added) {
  if (access.readable().empty()) return false;
  std::vector<std::string> both;
  if (!added.empty()) std::ranges::set_union(access.readable(), added, std::back_inserter(both));
  return access.set_readable(std::move(both));
}

std::vector<std::string> readable_with(const PermissionsRef& permissions) {
  return permissions == nullptr ? std::vector<std::string>() : permissions->readable();
}

}  // namespace

std::optional<PermissionsRef> configured_permissions(const Settings& settings,
                                                     const ConfiguredLogin& login,
                                                     std::string_view client_id,
                                                     std::string_view account) {
  const Options& options = settings.options;
  WayIn way = login.way;
  if (way.listener >= options.listeners.size()) way.listener = WayIn::kUsualPort;
  ClientNames names{login.user, client_id};
  PermissionsRef templates;
  std::string_view own_account;
  if (has_own_users(mqtt_name_of(options, way)) &&
      (!login.user.empty() || is_open_to_all(settings, way))) {
    const MqttLogin& rules = *mqtt_login_of(options, way);
    templates = rights_of_name(settings, rules, login.user);
    own_account = rules.account;
  } else if (settings.lists_users(way)) {
    if (names.user.empty()) names.user = settings.no_auth_user(way);
    const User* const user = settings.users.find_login(names.user);
    if (user == nullptr) return std::nullopt;
    templates = settings.rights_of(*user, Protocol::mqtt);
    own_account = user->account;
  }
  if ((own_account.empty() ? Accounts::kGlobal : own_account) != account) return std::nullopt;
  return settings.sets->for_client(std::move(templates), &names, options.mqtt.filter_subscriptions);
}

bool set_permissions(Session& session, const PermissionsRef& permissions) {
  bool has_changed = session.access.set_readable(readable_with(permissions));
  for (const SessionSubscription& sub : session.subscriptions) {
    const bool is_denied = is_parent_denied(permissions.get(), sub.filter);
    has_changed |= sub.is_parent_denied != is_denied;
    sub.is_parent_denied = is_denied;
  }
  return set_group_permissions(session, permissions) || has_changed;
}

bool follow_settings(Session& session, const Settings& settings, std::string_view account) {
  if (session.access.readable().empty() && !has_shared_subscription(session))
    return set_group_permissions(session, nullptr);
  const bool filters = settings.options.mqtt.filter_subscriptions;
  bool is_widened = !filters && widen_readable(session.access, {});
  PermissionsRef permissions;
  if (!session.access.login()) {
    if (session.access.group_permissions() != nullptr)
      permissions = settings.sets->get(session.access.group_permissions()->permissions(), filters);
  } else if (const auto now = configured_permissions(settings, *session.access.login(),
                                                     session.client_id, account)) {
    permissions = *now;
    is_widened |= widen_readable(session.access, readable_with(permissions));
  } else {
    // The client may return as another user, so its own queue continues. Other members get its share.
    permissions = settings.sets->get({.subscribe = {.deny = {">"}}});
  }
  return set_group_permissions(session, std::move(permissions)) || is_widened;
}

}  // namespace pipit::mqtt
