#include "server/accounts/sender_settings.h"

#include <algorithm>
#include <string_view>

#include "server/accounts/account.h"
#include "server/accounts/visitors.h"

namespace pipit {

bool port_names_senders(const Options& options, WayIn way) {
  const WayRules& rules = rules_of(way);
  // The WebSocket port's settings do not apply to a leaf node with a user from the `leafnodes`
  // block.
  if (rules.port_block == ConfigBlock::websocket && has_leaf_users(options, way)) return false;
  return (way.is_further_listener() && options.listeners[way.listener].sender_header) ||
         (rules.port_block == ConfigBlock::websocket && options.websocket.sender_header) ||
         (rules.own_block == ConfigBlock::mqtt && options.mqtt.sender_header);
}

SenderAccounts SenderAccounts::of(const Options& options) {
  SenderAccounts accounts;
  accounts.all = options.websocket.sender_header || options.mqtt.sender_header ||
                 options.leafnodes.trust_sender_header || options.leafnodes.rooms ||
                 std::ranges::any_of(options.listeners, &ListenerOptions::sender_header);
  const auto add = [&accounts](const std::string& name) {
    if (accounts.names.empty() || accounts.names.back() != name) accounts.names.push_back(name);
  };
  for (const User& user : options.authorization.users)
    if (user.sender_header || user.trust_sender_header) add(user.account);
  for (const LeafRemote& remote : options.leafnodes.remotes)
    if (remote.trust_sender_header) add(remote.account);
  accounts.fronts = front_accounts(options);
  for (const auto& [name, role] : accounts.fronts) add(name);
  for (const OpenIdProvider& provider : options.authorization.openid) {
    const bool is_by_claim = provider.account.find("{{") != std::string::npos;
    if (names_senders(provider, provider.permissions)) {
      if (!is_by_claim) add(provider.account);
      accounts.all |= is_by_claim;
    } else if (provider.permissions == Permissions()) {
      const std::string_view own = provider.account.empty() ? Accounts::kGlobal : provider.account;
      for (const AccountOptions& account : options.account_options)
        if ((is_by_claim || account.name == own) &&
            names_senders(provider, account.default_permissions))
          add(account.name);
    }
  }
  return accounts;
}

}  // namespace pipit
