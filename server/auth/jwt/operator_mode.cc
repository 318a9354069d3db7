#include "server/auth/jwt/operator_mode.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "protocol/subject.h"
#include "server/accounts/import_rules.h"
#include "server/auth/jwt/claim_accounts.h"
#include "server/auth/jwt/resolver.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/domain_prefix.h"
#include "server/broker/reactor.h"

namespace pipit {
namespace {

// Each account may import the requests about itself, unless the system account's JWT has a rule for them.
void add_system_exports(AccountOptions& system) {
  for (const char* subject : {"$SYS.REQ.ACCOUNT.*.CONNZ", "$SYS.REQ.ACCOUNT.*.STATZ"})
    if (std::ranges::none_of(system.service_exports, [subject](const ServiceExport& one) {
          return proto::is_subset(subject, one.subject);
        }))
      system.service_exports.push_back(
          {.subject = subject, .account_token_position = 4, .response = ServiceResponse::many});
}

}  // namespace

Result<void> begin_operator_mode(Broker& broker) {
  const OperatorOptions& options = broker.options.operators;
  if (!options.enabled()) return {};
  Result<std::unique_ptr<jwt::Resolver>> resolver = jwt::make_resolver(options.resolver);
  if (!resolver) return resolver.take_error();
  Logins::of(broker).claims = std::make_shared<jwt::ClaimAccounts>(
      broker.options, std::move(resolver).value(),
      [&broker](AccountOptions now) {
        add_default_domain(broker.options, now);
        if (now.name == broker.settings()->system_account()) add_system_exports(now);
        // Nobody is logged in to one that is new: there is nobody to ask.
        const bool known = broker.accounts.options(now.name) != nullptr;
        for (const std::string& line : broker.accounts.configure({now}))
          broker.log.line(LogLevel::warning, line);
        if (broker.owner != nullptr) broker.owner->on_accounts_changed();
        if (known) Logins::of(broker).apply_account_change();
      },
      [&broker](const std::string& line) { broker.log.line(LogLevel::warning, line); });
  // on_accounts_changed() has posted its work to reactor 0 before.
  claims_of(broker)->await_services_by([&broker](std::function<void()> then) {
    Logins::of(broker).answers->post(broker.reactors[0]->mailbox(), std::move(then));
  });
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
