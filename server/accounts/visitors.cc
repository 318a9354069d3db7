#include "server/accounts/visitors.h"

#include "server/accounts/permission_set.h"
#include "server/accounts/users.h"

namespace pipit {

bool is_visitor_login(OptionalBool setting, const Permissions& permissions) {
  return setting.value_or(restricts_publish(permissions));
}

void add_visitor_replies(Permissions& permissions) {
  if (permissions.reply.empty()) permissions.reply.emplace_back(kReadableInboxes);
}

bool names_senders(const OpenIdProvider& provider, const Permissions& permissions) {
  return provider.sender_header.value_or(is_visitor_login(provider.visitor, permissions));
}

// An MQTT client could take over a device's session, and a leaf node would see the account's subscriptions.
bool admits_way(const OpenIdProvider& provider, const Permissions& permissions, WayIn way) {
  if (provider.connection_types.empty() && is_visitor_login(provider.visitor, permissions))
    return way.protocol == Protocol::nats || way.protocol == Protocol::http;
  return connection_allowed(provider.connection_types, way);
}

}  // namespace pipit
