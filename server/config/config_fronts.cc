#include "server/config/config_fronts.h"

#include <set>
#include <string>
#include <string_view>

#include "protocol/quote.h"
#include "server/accounts/account.h"
#include "server/accounts/front_accounts.h"
#include "server/config/config_origins.h"

namespace pipit {
namespace {

// In operator mode, only the account's JWT says whether it has JetStream.
bool may_have_jetstream(const Options& options, std::string_view account) {
  if (!options.jetstream.enabled) return false;
  if (options.operators.enabled() || options.jetstream.account == account) return true;
  bool has_any = !options.jetstream.account.empty();
  for (const AccountOptions& each : options.account_options) {
    if (each.jetstream.enabled && each.name == account) return true;
    has_any |= each.jetstream.enabled;
  }
  return !has_any && account == Accounts::kGlobal;
}

}  // namespace

void validate_fronts(const Options& options, ConfigFaults& faults) {
  const auto fault = [&](const bool& key, const std::string& text) {
    faults.errors.push_back(error_at(position_of(options, key), text));
  };
  const auto check_jetstream = [&](const bool& key, const std::string& account) {
    if (!may_have_jetstream(options, account))
      fault(key, "rooms needs jetstream in the account " + proto::quoted(account) +
                     ", for the copies of history and bans");
  };
  const LeafnodeOptions& leafnodes = options.leafnodes;
  std::set<std::string> seen;
  for (const LeafRemote& remote : leafnodes.remotes) {
    if (!remote.rooms) continue;
    const std::string account(remote.account.empty() ? Accounts::kGlobal : remote.account);
    if (!seen.insert(account).second)
      fault(remote.rooms, "only one remote of the account " + proto::quoted(account) +
                              " may have rooms; list the servers of one hub in its urls");
    if (remote.hub)
      fault(remote.rooms, "a remote with rooms leads to the hub, so it cannot have hub");
    if (leafnodes.rooms)
      fault(remote.rooms,
            "rooms in leafnodes makes this server the hub, so no remote can have rooms");
    check_jetstream(remote.rooms, account);
  }
  if (!leafnodes.rooms || !seen.empty()) return;
  const FrontAccounts accounts = front_accounts(options);
  if (accounts.empty())
    fault(leafnodes.rooms,
          "rooms in leafnodes needs an account with history, presence or moderators");
  for (const auto& [account, role] : accounts) check_jetstream(leafnodes.rooms, account);
}

}  // namespace pipit
