#include "server/broker/broker.h"

#include <time.h>

#include <string_view>
#include <unordered_map>
#include <utility>

#include "jetstream/config/settings.h"
#include "pipit/result.h"
#include "pipit_config.h"
#include "server/auth/jwt/claim_accounts.h"
#include "server/broker/reactor.h"
#include "server/config/reload_check.h"
#include "server/crypto/identity.h"
#include "server/https/host_port.h"
#include "transport/loop.h"

namespace pipit {
namespace {

int64_t unix_now_ns() {
  timespec ts;
  clock_gettime(CLOCK_REALTIME, &ts);
  return int64_t{ts.tv_sec} * kNsPerSecond + ts.tv_nsec;
}

std::optional<nkey::KeyPair> new_key(nkey::Kind kind) {
  if (!nkey::built()) return std::nullopt;
  return nkey::KeyPair::create(kind);
}

}  // namespace

Broker::Broker(Options given, int64_t minute_ns)
    : options(without_users(given)),
      server_key(new_key(nkey::Kind::server)),
      curve_key(new_key(nkey::Kind::curve)),
      server_id(server_key ? server_key->public_text() : make_server_id()),
      log(options),
      start_wall_ns(unix_now_ns()),
      wall_offset_ns(start_wall_ns - net::Loop::now_ns()),
      accounts(epoch),
      authenticators(all_authenticators(*this)),
      login_answers(std::make_shared<LoginAnswers>()),
      permission_sets(std::make_shared<PermissionSets>()),
      health_minute_ns(minute_ns),
      settings_(std::make_shared<Settings>(std::move(given), start_wall_ns, permission_sets)) {
  accounts.on_streams_changed([this](const Account& account) {
    for (Reactor* const reactor : reactors)
      reactor->mailbox().post([reactor, &account] { reactor->take_imports(account); });
  });
  for (const std::string& name : settings_->options.accounts) accounts.get(name);
  accounts.configure(settings_->options.account_options);
  ws_rules.same_origin = options.websocket.same_origin;
  ws_rules.tls = options.websocket.tls.enabled();
  ws_rules.compression = options.websocket.compression;
  ws_rules.leafnodes = options.leafnodes.port != 0;
  ws_rules.headers = options.websocket.headers;
  ws_rules.mqtt = options.mqtt.enabled();
  ws_rules.http_api = options.websocket.http_api;
  ws_rules.kept_headers = options.login_headers;
  if (options.websocket.reads_cookies()) ws_rules.kept_headers.emplace_back("Cookie");
  for (const std::string& text : options.websocket.allowed_origins) {
    net::WsOrigin origin;
    if (net::parse_origin(text, origin)) ws_rules.allowed_origins.push_back(origin);
  }
  proxied_ws_rules = ws_rules;
  proxied_ws_rules.proxied = true;
}

void Broker::check_logins() {
  for (Reactor* reactor : reactors)
    login_answers->post(reactor->mailbox(), [reactor] { reactor->check_logins(); });
}

void Broker::stop_logins() {
  login_answers->close();
  for (const auto& judge : authenticators) judge->stop();
  auth_worker.stop();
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

void Broker::change_settings(Options now) {
  PIPIT_ASSERT(unreloadable(options, now).empty());
  auto made = std::make_shared<Settings>(std::move(now), unix_now_ns(), permission_sets);
  const std::shared_ptr<const Settings> before = settings();
  const bool same_logins =
      before->options.accounts == made->options.accounts &&
      before->options.operators.pinned_accounts == made->options.operators.pinned_accounts &&
      before->options.tls.verify_and_map == made->options.tls.verify_and_map &&
      before->options.websocket.tls.verify_and_map == made->options.websocket.tls.verify_and_map &&
      before->options.authorization == made->options.authorization &&
      before->options.websocket.authorization == made->options.websocket.authorization &&
      // Users of an OpenID provider may have the default permissions of their account.
      (made->options.authorization.openid.empty() ||
       before->options.account_options == made->options.account_options) &&
      before->options.leafnodes.users == made->options.leafnodes.users &&
      before->options.mqtt.authorization == made->options.mqtt.authorization;
  for (const std::string& name : made->options.accounts) accounts.get(name);
  configure_accounts(before->options.account_options, made->options.account_options);
  made->login_version = before->login_version + (same_logins ? 0 : 1);
  build_infos(*made);
  log.change(made->options);
  const std::lock_guard lock(settings_mutex_);
  settings_ = std::move(made);
  for (const auto& [account, limits] : client_limits_)
    limits->change(settings_->options, limits_of(*account));
}

bool Broker::has_account(const std::string& name) const {
  return settings()->has_account(name) || (claims != nullptr && claims->known(name) != nullptr);
}

std::string Broker::name_tag(std::string_view account) const {
  std::string name(account);
  if (claims == nullptr) return name;
  const jwt::ClaimAccounts::Account known = claims->known(name);
  return known == nullptr || known->claims.name.empty() ? name : known->claims.name;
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
  if (!changed.empty()) accounts.configure(std::move(changed));
}

void Broker::build_infos(Settings& settings) const {
  const Options& now = settings.options;
  proto::Info info;
  info.server_id = server_id;
  info.server_name = now.server_name.empty() ? server_id : now.server_name;
  info.version = PIPIT_NATS_VERSION;
  info.go = "pipit" PIPIT_VERSION;
  info.host = now.host;
  info.port = client_port_;
  info.headers = !now.no_header_support;
  info.max_payload = now.max_payload;
  info.jetstream = now.jetstream.enabled;
  info.cluster = now.cluster_name;
  if (info.jetstream) info.domain = now.jetstream.domain;
  info.api_level = js::kApiLevel;
  const Authorization& rules = settings.authorization(Wire::tcp);
  info.auth_required = settings.login_required(Wire::tcp) &&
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
  info.host = now.websocket.host;
  info.port = websocket_port_;
  info.auth_required = settings.login_required(Wire::websocket);
  // TLS is done by the time that a client reads this, below the protocol.
  info.tls_required = info.tls_available = now.websocket.tls.enabled();
  info.tls_verify = now.websocket.tls.verify;
  settings.ws_info = info;
}

}  // namespace pipit
