// Finds the accounts in which this is a front-end server: see LeafRemote::rooms and LeafnodeOptions::rooms. Pure.
#pragma once
#include <functional>
#include <map>
#include <string>

#include "pipit/options.h"

namespace pipit {

enum class FrontRole : bool { front, hub };
using FrontAccounts =
    std::map<std::string, FrontRole, std::less<>>;  // by name; "$G" is the global one

// A hub acts as a front-end server in each account that has history, presence or moderators.
inline FrontAccounts front_accounts(const Options& options) {
  FrontAccounts accounts;
  const auto add = [&accounts](const std::string& name, FrontRole role) {
    accounts.emplace(name.empty() ? "$G" : name, role);
  };
  for (const LeafRemote& remote : options.leafnodes.remotes)
    if (remote.rooms) add(remote.account, FrontRole::front);
  if (options.leafnodes.rooms)
    for (const AccountOptions& account : options.account_options)
      if (account.rooms != RoomOptions()) add(account.name, FrontRole::hub);
  return accounts;
}

}  // namespace pipit
