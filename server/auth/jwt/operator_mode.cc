#include "server/auth/jwt/operator_mode.h"

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/accounts/import_rules.h"
#include "server/auth/jwt/claim_accounts.h"
#include "server/auth/jwt/resolver.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/domain_prefix.h"

namespace pipit {

Result<void> begin_operator_mode(Broker& broker) {
  const OperatorOptions& options = broker.options.operators;
  if (!options.enabled()) return {};
  Result<std::unique_ptr<jwt::Resolver>> resolver = jwt::make_resolver(options.resolver);
  if (!resolver) return resolver.take_error();
  Logins::of(broker).claims = std::make_shared<jwt::ClaimAccounts>(
      broker.options, std::move(resolver).value(),
      [&broker](AccountOptions now) {
        add_default_domain(broker.options, now);
        // Nobody is logged in to one that is new: there is nobody to ask.
        const bool known = broker.accounts.options(now.name) != nullptr;
        for (const std::string& line : broker.accounts.configure({now}))
          broker.log.line(LogLevel::warning, line);
        if (broker.owner != nullptr) broker.owner->on_accounts_changed();
        if (known) Logins::of(broker).apply_account_change();
      },
      [&broker](const std::string& line) { broker.log.line(LogLevel::warning, line); });
  broker.accounts.check_tokens_by([&broker](const ImportRules::Activation& a) {
    return claims_of(broker)
        ->activation_fault(std::string(a.importer), std::string(a.exporter), a.subject, a.token,
                           !a.service)
        .empty();
  });
  // An outbox has its stream before the first client comes. A resolver that is away holds up the start once, and not for long.
  std::vector<std::future<void>> answers;
  for (const LeafRemote& remote : broker.options.leafnodes.remotes) {
    if (remote.outbox.subjects.empty()) continue;
    const auto found = std::make_shared<std::promise<void>>();
    answers.push_back(found->get_future());
    claims_of(broker)->find(remote.account, [found](const auto&) { found->set_value(); });
  }
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  for (const std::future<void>& answer : answers) answer.wait_until(end);
  return {};
}

void fetch_account(Broker& broker, const std::string& account) {
  if (claims_of(broker) != nullptr) claims_of(broker)->find(account, [](const auto&) {});
}

void catch_up_with_hub(Broker& broker) {
  if (claims_of(broker) == nullptr) return;
  claims_of(broker)->catch_up();
  const std::shared_ptr<const Settings> settings = broker.settings();
  for (const LeafRemote& remote : settings->options.leafnodes.remotes)
    if (!remote.outbox.subjects.empty()) fetch_account(broker, remote.account);
}

}  // namespace pipit
