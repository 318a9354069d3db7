// Derives what a session's queue collects from the permissions of its user. The connection checks each message again when
// it delivers the message.
//
// Only the holder of a session may pass it to these functions. They return true if the session has changed and has to be saved.
#pragma once
#include <memory>
#include <optional>
#include <string_view>

#include "server/broker/settings.h"
#include "server/parts/mqtt/sessions/session.h"

namespace pipit::mqtt {

// The permissions that this login would get now; null allows everything. Returns nullopt if the login no longer belongs to the account.
std::optional<std::shared_ptr<const PermissionSet>> configured_permissions(
    const Settings& settings, const ConfiguredLogin& login, std::string_view client_id,
    std::string_view account);

// For a connected client. Null permissions allow everything.
bool set_permissions(Session& session, const std::shared_ptr<const PermissionSet>& permissions);

// For an offline client. A session without a ConfiguredLogin keeps its last known permissions. The queue is only widened,
// because narrowing it would delete acknowledged messages that the user may be allowed to read again before it returns.
bool follow_settings(Session& session, const Settings& settings, std::string_view account);

}  // namespace pipit::mqtt
