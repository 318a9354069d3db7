#include "server/parts/tokens/jwt/operator_mode.h"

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
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/domain_prefix.h"
#include "server/broker/reactor.h"
#include "server/config/config_origins.h"
#include "server/parts/tokens/jwt/claim_accounts.h"
#include "server/parts/tokens/jwt/operator_validity.h"
#include "server/parts/tokens/jwt/resolver.h"
#include "transport/platform/clock.h"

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

Result<std::unique_ptr<OperatorMode>> OperatorMode::open(Broker& broker) {
  PIPIT_TRY(jwt::check_operators_valid(broker.options));
  auto resolver = jwt::make_resolver(broker.options.operators.resolver);
  if (!resolver) {
    Error error = resolver.take_error();
    error.text = place_of(broker.options, broker.options.operators.resolver.dir) + error.text;
    return error;
  }
  auto mode = std::make_unique<OperatorMode>(broker, std::move(resolver).value());
  mode->await_accounts_of_outboxes();
  return mode;
}

OperatorMode::OperatorMode(Broker& broker, std::unique_ptr<jwt::Resolver> resolver)
    : broker_(broker),
      claims_(
          broker.options, std::move(resolver),
          [this](const std::string& name, const AccountOptions* now) { apply(name, now); },
          [&broker](const std::string& line) { broker.log.line(LogLevel::warning, line); }) {
  broker.operators = this;
  // on_accounts_changed() has posted its work to reactor 0 before.
  claims_.await_services_by([&broker](std::function<void()> then) {
    Logins::of(broker).answers->post(broker.reactors[0]->mailbox(), std::move(then));
  });
  broker.accounts.check_tokens_by([this](const ImportRules::Activation& a) {
    return claims_
        .activation_fault(std::string(a.importer), std::string(a.exporter), a.subject, a.token,
                          !a.service)
        .empty();
  });
}

OperatorMode::~OperatorMode() { broker_.operators = nullptr; }

// On the resolver's thread. `now` is null for an account that was deleted.
void OperatorMode::apply(const std::string& name, const AccountOptions* now) {
  Accounts& accounts = broker_.accounts;
  const bool is_system = name == broker_.settings()->system_account();
  // A new account has no clients yet, but the links of its importers announce their imports.
  const bool has_clients = accounts.options(name) != nullptr || accounts.has_importers(name);
  std::vector<Account*> removed;
  std::vector<std::string> faults;
  // The server's own services stay in the system account.
  if (now == nullptr && !is_system) {
    removed.push_back(&accounts.get(name));
    faults = accounts.remove(removed);
  } else {
    AccountOptions account = now == nullptr ? AccountOptions{.name = name} : *now;
    add_default_domain(broker_.options, account);
    if (is_system) add_system_exports(account);
    faults = accounts.configure({std::move(account)});
  }
  for (const std::string& line : faults) broker_.log.line(LogLevel::warning, line);
  if (has_clients) Logins::of(broker_).apply_account_change();
  if (broker_.owner == nullptr) return;
  if (removed.empty())
    broker_.owner->on_accounts_changed();
  else
    broker_.owner->on_accounts_removed(removed);
}

// An outbox needs its stream before the first client connects. An unreachable resolver delays
// startup only once, and briefly.
void OperatorMode::await_accounts_of_outboxes() {
  std::vector<std::future<void>> answers;
  for (const LeafRemote& remote : broker_.options.leafnodes.remotes) {
    if (remote.outbox.subjects.empty()) continue;
    const auto found = std::make_shared<std::promise<void>>();
    answers.push_back(found->get_future());
    claims_.find(remote.account, [found](const auto&) { found->set_value(); });
  }
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  for (const std::future<void>& answer : answers) answer.wait_until(end);
}

std::optional<std::string> OperatorMode::name_in_jwt(const std::string& account) const {
  const jwt::ClaimAccounts::Account known = claims_.known(account);
  if (known == nullptr) return std::nullopt;
  return known->claims.name;
}

std::optional<AccountJwt> OperatorMode::jwt_of(const std::string& account) const {
  const jwt::ClaimAccounts::Account known = claims_.known(account);
  if (known == nullptr) return std::nullopt;
  return AccountJwt{known->token, known->claims.issuer, known->claims.tags, known->tiers,
                    jwt::has_ended(known->claims, net::unix_clock_ns() / kNsPerSecond)};
}

std::vector<OperatorValidity> OperatorMode::validities() const {
  std::vector<OperatorValidity> all;
  for (const jwt::OperatorClaims& each : claims_.operators())
    all.push_back({each.claims.subject, each.claims.issued_at, each.claims.expires,
                   jwt::validity_fault(each, jwt::unix_seconds())});
  return all;
}

void OperatorMode::fetch(const std::string& account) {
  claims_.find(account, [](const auto&) {});
}

void OperatorMode::catch_up_with_hub() {
  claims_.catch_up();
  const std::shared_ptr<const Settings> settings = broker_.settings();
  for (const LeafRemote& remote : settings->options.leafnodes.remotes)
    if (!remote.outbox.subjects.empty()) fetch(remote.account);
}

void OperatorMode::await_jetstream_by(std::function<void(std::function<void()>)> wait) {
  claims_.await_jetstream_by(std::move(wait));
}

}  // namespace pipit
