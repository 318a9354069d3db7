// Finds the accounts that have JetStream enabled.
#pragma once
#include <set>
#include <string>

#include "pipit/options.h"
#include "server/accounts/account.h"

namespace pipit {

// If no account enables JetStream, the global one has it. In operator mode only JWTs enable it.
inline std::set<std::string> accounts_with_jetstream(const Options& options,
                                                     const Accounts& accounts) {
  std::set<std::string> names;
  if (!options.jetstream.enabled) return names;
  for (const Account* const account : accounts.all())
    if (const auto said = accounts.options(account->name); said && said->jetstream.enabled)
      names.insert(account->name);
  if (!options.jetstream.account.empty()) names.insert(options.jetstream.account);
  if (names.empty() && !options.operators.enabled()) names.emplace(Accounts::kGlobal);
  return names;
}

}  // namespace pipit
