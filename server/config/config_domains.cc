#include "server/config/config_domains.h"

#include <algorithm>
#include <string>

#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/accounts/account.h"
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
    if (!nkey::is_public(account, nkey::Kind::account)) return "it is no public key of an account";
  } else if (account != Accounts::kGlobal &&
             std::ranges::find(options.accounts, account) == options.accounts.end()) {
    return "there is no such account";
  }
  const auto own = std::ranges::find(options.account_options, account, &AccountOptions::name);
  if (!domain.empty() && own != options.account_options.end() && own->jetstream.enabled)
    return "the account has JetStream on this server";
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
