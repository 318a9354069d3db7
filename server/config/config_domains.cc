#include "server/config/config_domains.h"

#include <algorithm>
#include <string>

#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/accounts/account.h"
#include "server/config/config_listeners.h"
#include "server/crypto/nkey.h"

namespace pipit {
namespace {

// Both return an empty text if nothing is wrong.
std::string error_in_domain(const std::string& domain) {
  if (domain.empty()) return {};
  if (!proto::is_valid_literal(domain) || proto::count_tokens(domain) != 1)
    return R"(invalid domain name: may not contain ".", "*" or ">")";
  // Else the domain's API would answer on subjects that belong to JetStream itself.
  for (const char* reserved : {"ACK", "FC", "SNAPSHOT", "EVENT"})
    if (domain == reserved) return "invalid domain name: " + proto::quoted(domain) + " is reserved";
  return {};
}

std::string error_in_default_domain(const Options& options, const std::string& account,
                                    const std::string& domain) {
  if (account == (options.system_account.empty() ? "$SYS" : options.system_account))
    return "the system account cannot have one";
  if (options.operators.enabled()) {
    if (!nkey::is_public(account, nkey::Kind::account)) return "it is not a public account key";
  } else if (account != Accounts::kGlobal &&
             std::ranges::find(options.accounts, account) == options.accounts.end()) {
    return "there is no such account";
  }
  if (domain.empty()) return {};
  const auto own = std::ranges::find(options.account_options, account, &AccountOptions::name);
  if (own != options.account_options.end() && own->jetstream.enabled)
    return "the account has JetStream on this server";
  // Outboxes and MQTT call the API in their account, and the domain would send these calls to the hub.
  for (const LeafRemote& remote : options.leafnodes.remotes)
    if (!remote.outbox.subjects.empty() &&
        (remote.account.empty() ? account == Accounts::kGlobal : account == remote.account))
      return "the account has an outbox, which needs the JetStream of this server";
  if (account == Accounts::kGlobal && options.jetstream.enabled &&
      serves(options, ListenerOptions::Protocol::mqtt))
    return "MQTT keeps the account's sessions in the JetStream of this server";
  return error_in_domain(domain);
}

}  // namespace

void validate_domains(const Options& options, ConfigFaults& faults) {
  const JetStreamOptions& js = options.jetstream;
  if (const std::string error = error_in_domain(js.domain); js.enabled && !error.empty())
    faults.errors.push_back(error_at(position_of(options, js.domain), error));
  for (const auto& [account, domain] : options.default_js_domain)
    if (const std::string error = error_in_default_domain(options, account, domain); !error.empty())
      faults.errors.push_back(
          error_at(position_of(options, options.default_js_domain),
                   "default_js_domain of " + proto::quoted(account) + ": " + error));
}

}  // namespace pipit
