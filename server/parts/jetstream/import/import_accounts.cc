#include "server/parts/jetstream/import/import_accounts.h"

#include <algorithm>

#include "server/crypto/nkey.h"

namespace pipit {
namespace {

constexpr std::string_view kGlobalAccount = "$G";

bool has_streams(const Options& options, std::string_view account) {
  const auto enabled = [](const AccountOptions& each) { return each.jetstream.enabled; };
  const auto& all = options.account_options;
  if (options.jetstream.account == account) return true;
  if (options.jetstream.account.empty() && std::none_of(all.begin(), all.end(), enabled))
    return account == kGlobalAccount;
  return std::any_of(all.begin(), all.end(), [&](const AccountOptions& each) {
    return each.name == account && enabled(each);
  });
}

// Returns the configuration text that defines this account.
std::string entry(const std::string& account) {
  return "\"accounts { " + account + " { jetstream: enabled } }\"";
}

}  // namespace

void open_accounts(Options& options, const std::vector<NatsStream>& streams) {
  for (AccountOptions& account : options.account_options) account.limits = {};
  if (!options.operators.enabled()) return;
  options.operators = {};
  options.auth_callout = {};
  options.system_account.clear();
  options.accounts.clear();
  options.account_options.clear();
  for (const NatsStream& stream : streams) {
    if (!nkey::is_public(stream.account, nkey::Kind::account)) continue;
    if (!options.accounts.empty() && options.accounts.back() == stream.account) continue;
    options.accounts.push_back(stream.account);
    AccountOptions& account = options.account_options.emplace_back();
    account.name = stream.account;
    account.jetstream.enabled = true;
  }
}

std::string missing_account(const Options& options, const std::string& account) {
  if (has_streams(options, account)) return {};
  const auto& names = options.accounts;
  if (account == kGlobalAccount)
    return "the global account has no JetStream, because the configuration enables it for other "
           "accounts";
  if (std::find(names.begin(), names.end(), account) != names.end())
    return "account " + account + " has no JetStream; add " + entry(account) +
           " to the configuration";
  return "there is no account " + account + "; add " + entry(account) +
         (options.config_file.empty() ? " to a configuration file, and name it with -c"
                                      : " to " + options.config_file);
}

}  // namespace pipit
