#include "server/parts/jetstream/setup/jetstream_accounts.h"

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "jetstream/jetstream.h"
#include "server/accounts/with_jetstream.h"
#include "server/broker/broker.h"
#include "server/broker/operator_service.h"
#include "server/broker/reactor.h"
#include "server/parts/jetstream/js_host.h"
#include "server/parts/jetstream/setup/configured_streams.h"
#include "server/parts/jetstream/setup/streams_of_parts.h"
#include "server/parts/jetstream/setup/unreachable_streams.h"

namespace pipit {
namespace {

js::AccountLimits limits_of(const Accounts& accounts, const std::string& account) {
  const std::shared_ptr<const AccountOptions> options = accounts.options(account);
  return options == nullptr ? js::AccountLimits() : jetstream_limits(options->jetstream);
}

std::map<std::string, js::AccountLimits> tiers_of(const Broker& broker,
                                                  const std::string& account) {
  std::map<std::string, js::AccountLimits> tiers;
  if (broker.operators == nullptr) return tiers;
  if (const std::optional<AccountJwt> known = broker.operators->jwt_of(account))
    for (const auto& [name, said] : known->tiers) tiers[name] = jetstream_limits(said);
  return tiers;
}

js::Home make_home(Reactor& reactor, js::JetStream& jetstream, const std::string& account) {
  // Used only on the reactor. Tasks may run before the host has opened, and after it has ended.
  const auto place = std::make_shared<std::optional<Origin>>();
  const auto open = [&reactor, &jetstream, account, place](js::Guest& guest) -> js::Host& {
    JsHost& host = JsHost::open(reactor, account);
    *place = host.origin();
    host.report_to(jetstream.publish_results(account));
    host.take_in(guest);
    return host;
  };
  const auto post = [&reactor, place](std::function<void()> fn) {
    return reactor.mailbox().post([&reactor, place, fn = std::move(fn)] {
      fn();
      const std::optional<Origin>& host = *place;
      if (Endpoint* const found = host ? reactor.find(*host) : nullptr)
        static_cast<JsHost*>(found)->wake();
    });
  };
  return {open, post};
}

js::Manager& add(Broker& broker, js::JetStream& jetstream, const std::string& account) {
  js::Settings settings = jetstream.settings();
  settings.account = account;
  settings.account_limits = [&broker, account] { return limits_of(broker.accounts, account); };
  settings.account_tiers = [&broker, account] { return tiers_of(broker, account); };
  const auto home_on = [&broker, &jetstream, account](size_t i) {
    return make_home(*broker.reactors[i], jetstream, account);
  };
  return jetstream.add(std::move(settings), {broker.reactors.size(), home_on});
}

// Runs `step` on every reactor, and then `then` on the thread of JetStream that may wait for them.
void after_round(
    Broker& broker, js::JetStream& jetstream, const std::function<void()>& then,
    const std::function<void(Reactor&)>& step = [](Reactor&) {}) {
  broker.reactors[0]->visit_all(step, [&jetstream, then] { jetstream.later(then); });
}

void follow_options(Broker& broker, js::JetStream& jetstream);

void begin(Broker& broker, js::JetStream& jetstream, const std::string& account) {
  // The round waits for the reactors to run, and for an earlier Manager of this name to retire: see end().
  after_round(broker, jetstream, [&broker, &jetstream, account] {
    js::Manager& manager = add(broker, jetstream, account);
    if (const auto back = manager.bring_back(true); !back)
      broker.log.line(LogLevel::error,
                      "JetStream of account " + account + ": " + back.error().text);
    warn_of_streams_without_part(broker, manager);
    manager.run_on_worker([&broker, &manager] { settle_configured_streams(broker, manager); });
    if (broker.owner != nullptr) broker.owner->on_streams_opened(account);
    // A concurrent reload could not disable this account yet, so apply the options again.
    follow_options(broker, jetstream);
  });
}

// Destroys a Manager that has retired. Tasks that refer to it may still wait in the mailboxes of the reactors, and each may
// post another one: the longest chain asks all reactors who has sent a request, for an audit.
void destroy_later(Broker& broker, js::JetStream& jetstream, js::Manager& manager, int rounds = 4) {
  after_round(broker, jetstream, [&broker, &jetstream, &manager, rounds] {
    if (rounds > 1)
      destroy_later(broker, jetstream, manager, rounds - 1);
    else
      jetstream.destroy(manager);
  });
}

void end(Broker& broker, js::JetStream& jetstream, js::Manager& manager) {
  // The answers leave before the hosts close.
  manager.finish_requests([] { std::this_thread::sleep_for(std::chrono::milliseconds(1)); });
  const auto close_host = [&manager](Reactor& each) {
    js::Shard* const shard = manager.find_shard(each.index());
    if (shard == nullptr) return;
    shard->server_stops();
    if (auto* const host = static_cast<JsHost*>(shard->host()))
      host->close(proto::CloseReason::server_shutdown);
  };
  const auto retire = [&broker, &jetstream, &manager] {
    jetstream.retire(manager);
    broker.incidents.set_unapplied_streams(manager.settings().account, {});
    destroy_later(broker, jetstream, manager);
  };
  after_round(broker, jetstream, retire, close_host);
}

// [the thread of later()]
void follow_options(Broker& broker, js::JetStream& jetstream) {
  const std::set<std::string> wanted =
      accounts_with_jetstream(broker.settings()->options, broker.accounts);
  for (js::Manager* const manager : jetstream.all())
    if (!wanted.contains(manager->settings().account) && jetstream.disclaim(*manager))
      end(broker, jetstream, *manager);
  for (const std::string& account : wanted)
    if (jetstream.claim(account)) begin(broker, jetstream, account);
}

// Runs `task` on the thread of later(). A new account has its Manager after one round of the reactors: see begin().
void after_account_changes(Broker& broker, js::JetStream& jetstream,
                           const std::function<void()>& task) {
  jetstream.later([&broker, &jetstream, task] { after_round(broker, jetstream, task); });
}

}  // namespace

js::AccountLimits jetstream_limits(const AccountJetStream& said) {
  return {said.max_memory,
          said.max_store,
          said.max_streams,
          said.max_consumers,
          said.max_ack_pending,
          said.memory_max_stream_bytes,
          said.disk_max_stream_bytes,
          said.max_bytes_required};
}

Result<void> open_jetstream_accounts(Broker& broker, js::JetStream& jetstream) {
  if (broker.operators != nullptr)
    broker.operators->await_jetstream_by([&broker](const std::function<void()>& then) {
      broker.reactors[0]->mailbox().post(
          [&broker, then] { await_jetstream_accounts(broker, then); });
    });
  for (const std::string& account : accounts_with_jetstream(broker.options, broker.accounts)) {
    (void)jetstream.claim(account);
    js::Manager& manager = add(broker, jetstream, account);
    PIPIT_TRY(manager.bring_back(false));
    warn_of_streams_without_part(broker, manager);
  }
  return {};
}

Result<void> open_configured_streams(Broker& broker, js::JetStream& jetstream) {
  const auto settings = broker.settings();
  // Only a running server can remove a stored stream that is in the way, so such a conflict does not stop the start.
  if (!check_configured_streams(settings->options, &jetstream))
    PIPIT_TRY(check_configured_streams(settings->options, nullptr));
  for (js::Manager* const manager : jetstream.all()) settle_configured_streams(broker, *manager);
  warn_of_unreachable_streams(broker, jetstream);
  return {};
}

// Changes run in sequence, so an account is completely opened before it is closed.
void change_jetstream_accounts(Broker& broker, js::JetStream& jetstream) {
  jetstream.later([&broker, &jetstream] {
    follow_options(broker, jetstream);
    // In operator mode this runs for each new JWT, which cannot change the result.
    if (!broker.settings()->options.operators.enabled())
      warn_of_unreachable_streams(broker, jetstream);
  });
}

void end_jetstream_accounts(Broker& broker, js::JetStream& jetstream,
                            const std::vector<Account*>& removed) {
  jetstream.later([&broker, &jetstream, removed] {
    for (const Account* const account : removed)
      if (js::Manager* const manager = jetstream.find(account->name);
          manager != nullptr && jetstream.disclaim(*manager))
        end(broker, jetstream, *manager);
  });
}

void await_jetstream_accounts(Broker& broker, const std::function<void()>& then) {
  if (broker.jetstream == nullptr) return then();
  after_account_changes(broker, *broker.jetstream,
                        [&broker, then] { broker.reactors[0]->mailbox().post(then); });
}

void change_configured_streams(Broker& broker, const std::function<void()>& done) {
  js::JetStream* const jetstream = broker.jetstream;
  if (jetstream == nullptr) return done();
  const auto settle_all = [&broker, jetstream, done] {
    const std::vector<js::Manager*> managers = jetstream->all();
    const auto left = std::make_shared<std::atomic<size_t>>(managers.size() + 1);
    const auto count_down = [&broker, left, done] {
      if (left->fetch_sub(1, std::memory_order_acq_rel) == 1)
        broker.reactors[0]->mailbox().post(done);
    };
    for (js::Manager* const manager : managers)
      manager->run_on_worker([&broker, manager, count_down] {
        // An outbox that the reload has stopped may have asked for its former settings.
        manager->run_waiting_requests();
        settle_configured_streams(broker, *manager);
        count_down();
      });
    count_down();
  };
  after_account_changes(broker, *jetstream, settle_all);
}

}  // namespace pipit
