// Decides whether a user of `openid` or `on_login` is a visitor, and supplies the defaults for visitors. MessageSender
// enforces the rules. Pure.
#pragma once
#include "pipit/listener.h"
#include "server/accounts/way_in.h"

namespace pipit {

// `setting`: User::visitor. `permissions` are the effective ones, before their templates are expanded.
bool is_visitor_login(OptionalBool setting, const Permissions& permissions);
// Gives `permissions` the default `reply` list if they have none. Call it after their templates are expanded.
void add_visitor_replies(Permissions& permissions);

// These two are for a user of `provider` with the effective `permissions`.
bool names_senders(const OpenIdProvider& provider, const Permissions& permissions);
bool admits_way(const OpenIdProvider& provider, const Permissions& permissions, WayIn way);

}  // namespace pipit
