#include "server/parts/jetstream/setup/unreachable_streams.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "jetstream/jetstream.h"
#include "protocol/quote.h"
#include "server/accounts/with_jetstream.h"
#include "server/broker/broker.h"
#include "server/crypto/nkey.h"

namespace pipit {
namespace {

std::string list_of_streams(const std::vector<std::string>& names) {
  constexpr size_t kNamedMax = 20;
  std::string list;
  for (size_t i = 0; i < std::min(names.size(), kNamedMax); ++i)
    list += (i == 0 ? "" : ", ") + proto::quoted(names[i]);
  if (names.size() > kNamedMax)
    list += " and " + std::to_string(names.size() - kNamedMax) + " more";
  return list;
}

bool all_users_have_accounts(const Options& options) {
  const std::vector<User>& users = options.authorization.users;
  return !users.empty() && std::ranges::none_of(users, [](const User& user) {
    return user.account.empty() || user.account == Accounts::kGlobal;
  });
}

// Returns why clients cannot access the account's streams, with a remedy; empty if they can.
std::string way_to_streams(const Options& options, const std::string& account, bool is_enabled) {
  if (account != Accounts::kGlobal) {
    // The JWT of an operator's account may arrive later.
    if (is_enabled ||
        (options.operators.enabled() && nkey::is_public(account, nkey::Kind::account)))
      return {};
    return "The account has no JetStream. To reach them, configure `accounts { " +
           proto::quoted(account) + " { jetstream: enabled } }`";
  }
  if (is_enabled && !all_users_have_accounts(options)) return {};
  return std::string(is_enabled ? "All configured users belong to other accounts"
                                : "Only other accounts have JetStream") +
         ". To move them, start without `accounts` or `operator`, run `nats backup account DIR` "
         "and "
         "delete them; then start with accounts, and run `nats backup restore account DIR` as a "
         "user of "
         "the new account";
}

}  // namespace

void warn_of_unreachable_streams(const Broker& broker, const js::JetStream& jetstream) {
  const auto settings = broker.settings();
  const std::set<std::string> enabled = accounts_with_jetstream(settings->options, broker.accounts);
  for (const auto& [account, names] : jetstream.streams_on_disk()) {
    const std::string way = way_to_streams(settings->options, account, enabled.contains(account));
    if (way.empty()) continue;
    std::string line = "Streams of account " + proto::quoted(account);
    line +=
        " remain on disk, but no client can access them: " + list_of_streams(names) + ". " + way;
    broker.log.line(LogLevel::warning, line);
  }
}

}  // namespace pipit
