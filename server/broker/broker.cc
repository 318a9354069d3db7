#include "server/broker/broker.h"

#include <algorithm>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "pipit/result.h"
#include "pipit_config.h"
#include "protocol/jetstream/api_level.h"
#include "server/address/host_port.h"
#include "server/broker/domain_prefix.h"
#include "server/broker/operator_service.h"
#include "server/broker/reactor.h"
#include "server/config/config_memory.h"
#include "server/config/reload_check.h"
#include "server/crypto/identity.h"
#include "transport/loop.h"

namespace pipit {
namespace {

std::optional<nkey::KeyPair> new_key(nkey::Kind kind) {
  if (!nkey::built()) return std::nullopt;
  return nkey::KeyPair::create(kind);
}

}  // namespace

Broker::Broker(Options given, int64_t minute_ns, uint64_t inherited_memory_limit)
    : options(without_users(given)),
      server_key(new_key(nkey::Kind::server)),
      curve_key(new_key(nkey::Kind::curve)),
      server_id(server_key ? server_key->public_text() : make_server_id()),
      payer_salt(Random().next()),
      log(options),
      started(net::Loop::now_ns()),
      memory(memory_limit_of(options, inherited_memory_limit),
             [this](const std::string& line) { log.line(LogLevel::warning, line); }),
      accounts(epoch),
      permission_sets(std::make_shared<PermissionSets>(
          memory.new_owner({}, "the group of shared permissions"))),
      health_minute_ns(minute_ns),
      settings_(
          std::make_shared<Settings>(std::move(given), net::Loop::unix_ns(), permission_sets)) {
  accounts.on_streams_changed([this](const Account& account) {
    for (Reactor* const reactor : reactors)
      reactor->mailbox().post([reactor, &account] { reactor->take_imports(account); });
  });
  for (const std::string& name : settings_->options.accounts) accounts.get(name);
  std::vector<AccountOptions> first = settings_->options.account_options;
  // In operator mode an account gets its options from its JWT.
  if (!options.operators.enabled())
    for (const auto& [name, domain] : options.default_js_domain)
      if (std::ranges::find(first, name, &AccountOptions::name) == first.end())
        first.push_back({.name = name});
  for (AccountOptions& account : first) add_default_domain(options, account);
  accounts.configure(std::move(first));
  accounts.guard_senders(SenderAccounts::of(settings_->options));
}

void Broker::build_infos(int client_port, int websocket_port) {
  client_port_ = client_port;
  websocket_port_ = websocket_port;
  build_infos(*settings_);
}

std::shared_ptr<const Settings> Broker::settings() const {
  const std::lock_guard lock(settings_mutex_);
  return settings_;
}

std::vector<Account*> Broker::change_settings(Options now) {
  PIPIT_ASSERT(unreloadable(options, now).empty());
  auto made = std::make_shared<Settings>(std::move(now), net::Loop::unix_ns(), permission_sets);
  const std::shared_ptr<const Settings> before = settings();
  for (const std::string& name : made->options.accounts) accounts.define(name);
  accounts.define(made->system_account());
  configure_accounts(before->options.account_options, made->options.account_options);
  // A removal has taken the default domain away, too.
  for (const auto& [name, domain] : options.default_js_domain)
    if (!options.operators.enabled() && made->has_account(name) && !accounts.options(name)) {
      AccountOptions account{.name = name};
      add_default_domain(options, account);
      accounts.configure({std::move(account)});
    }
  std::vector<Account*> removed;
  for (const std::string& name : before->options.accounts)
    if (!made->has_account(name)) removed.push_back(&accounts.get(name));
  if (!removed.empty()) accounts.remove(removed);
  accounts.guard_senders(SenderAccounts::of(made->options));
  made->login_version = before->login_version + (made->same_logins(*before) ? 0 : 1);
  made->note_changes(*before);
  build_infos(*made);
  log.change(made->options);
  {
    const std::lock_guard lock(settings_mutex_);
    settings_ = std::move(made);
  }
  update_client_limits();
  return removed;
}

void Broker::update_client_limits() {
  const std::lock_guard lock(settings_mutex_);
  std::erase_if(client_limits_, [](const auto& each) { return each.second.use_count() == 1; });
  for (const auto& [account, limits] : client_limits_)
    limits->change(settings_->options, limits_of(*account));
}

bool Broker::has_account(const std::string& name) const {
  return settings()->has_account(name) || (operators != nullptr && operators->name_in_jwt(name));
}

std::string Broker::name_tag(std::string_view account) const {
  std::string name(account);
  const std::string in_jwt = operators == nullptr ? "" : operators->name_in_jwt(name).value_or("");
  return in_jwt.empty() ? name : in_jwt;
}

AccountLimits Broker::limits_of(const Account& account) const {
  const std::shared_ptr<const AccountOptions> said = accounts.options(account.name);
  return said == nullptr ? AccountLimits() : said->limits;
}

std::shared_ptr<const ClientLimits> Broker::client_limits_of(const Account& account) {
  const std::lock_guard lock(settings_mutex_);
  std::shared_ptr<ClientLimits>& limits = client_limits_[&account];
  if (limits == nullptr)
    limits = std::make_shared<ClientLimits>(settings_->options, limits_of(account));
  return limits;
}

// Only what has changed: other accounts may have been configured by others.
void Broker::configure_accounts(const std::vector<AccountOptions>& before,
                                const std::vector<AccountOptions>& now) {
  std::unordered_map<std::string_view, const AccountOptions*> former;
  for (const AccountOptions& one : before) former[one.name] = &one;
  std::vector<AccountOptions> changed;
  for (const AccountOptions& one : now) {
    const auto old = former.find(one.name);
    if (old == former.end() || *old->second != one) changed.push_back(one);
    if (old != former.end()) former.erase(old);
  }
  for (const auto& [name, gone] : former) changed.push_back({.name = gone->name});
  for (AccountOptions& account : changed) add_default_domain(options, account);
  if (!changed.empty()) accounts.configure(std::move(changed));
}

void Broker::build_infos(Settings& settings) const {
  const Options& now = settings.options;
  proto::Info info;
  info.server_id = server_id;
  info.server_name = now.server_name.empty() ? server_id : now.server_name;
  info.version = PIPIT_NATS_VERSION;
  info.go = "pipit" PIPIT_VERSION;
  info.host = bound_host(now.host);
  info.port = client_port_;
  info.headers = !now.no_header_support;
  info.max_payload = now.max_payload;
  info.jetstream = now.jetstream.enabled;
  info.cluster = now.cluster_name;
  if (info.jetstream) info.domain = now.jetstream.domain;
  info.api_level = js::kApiLevel;
  const Authorization& rules = settings.authorization(kNatsTcp);
  info.auth_required = settings.login_required(kNatsTcp) &&
                       (rules.no_auth_user.empty() || rules.no_auth_user == kGlobalUser);
  info.tls_required =
      now.tls.enabled() && (!now.allow_non_tls || now.tls.handshake_first == TlsFirst::always);
  info.tls_available = (now.tls.enabled() || now.tls.ended_by_proxy) && now.allow_non_tls;
  info.tls_verify = now.tls.enabled() && now.tls.verify;
  // The advertised address stands in for the one listened on. URLs are for the servers of a
  // cluster.
  if (const auto address = parse_host_port(now.client_advertise);
      address && !now.client_advertise.empty()) {
    info.host = address->host;
    if (address->port) info.port = *address->port;
  }
  settings.tcp_info = info;
  info.host = bound_host(now.websocket.host);
  info.port = websocket_port_;
  info.auth_required = settings.login_required(kNatsWebsocket);
  // TLS is done by the time that a client reads this, below the protocol.
  info.tls_required = info.tls_available = now.websocket.tls.enabled();
  info.tls_verify = now.websocket.tls.verify;
  settings.ws_info = info;
}

}  // namespace pipit
