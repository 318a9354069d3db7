#include "server/broker/settings.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "server/accounts/account.h"
#include "server/accounts/topic_rules.h"
#include "server/accounts/user_identity.h"
#include "server/config/reload_check.h"

namespace pipit {
namespace {

constexpr int64_t kDefaultAuthTimeoutNs = 2 * kNsPerSecond;

std::string_view name_of_account(const std::string& name) { return name; }
std::string_view name_of_account(const AccountOptions& account) { return account.name; }

template <class T>
std::vector<uint32_t> places_by_name(const std::vector<T>& accounts) {
  std::vector<uint32_t> places(accounts.size());
  std::iota(places.begin(), places.end(), 0U);
  const auto name = [&accounts](uint32_t place) { return name_of_account(accounts[place]); };
  // std::sort would add more machine code.
  std::ranges::make_heap(places, {}, name);
  std::ranges::sort_heap(places, {}, name);
  return places;
}

template <class T>
const T* find_by_name(const std::vector<T>& accounts, const std::vector<uint32_t>& places,
                      std::string_view wanted) {
  const auto name = [&accounts](uint32_t place) { return name_of_account(accounts[place]); };
  const auto found = std::ranges::lower_bound(places, wanted, {}, name);
  return found != places.end() && name(*found) == wanted ? &accounts[*found] : nullptr;
}

// Leaf users have no permissions, and no limit for rates unless they name one.
std::vector<User> as_users(const std::vector<LeafUser>& leaf_users) {
  std::vector<User> users;
  users.reserve(leaf_users.size());
  for (const LeafUser& one : leaf_users)
    users.push_back({.name = one.name,
                     .password = one.password,
                     .account = one.account,
                     .nkey = one.nkey,
                     .proxy_required = one.proxy_required,
                     .max_msgs_per_second = std::max<int64_t>(one.max_msgs_per_second, 0),
                     .max_bytes_per_second = std::max<int64_t>(one.max_bytes_per_second, 0)});
  return users;
}

std::string identity_of_user(const Options& options, WayIn way, const User& user) {
  if (user.name == kGlobalUser) return {};
  return identity_of(has_leaf_users(options, way) ? kLeafIssuer : "", login_name(user));
}

std::vector<WayIn> mapped_ways(const Options& options, bool of_leaf_users) {
  std::vector<WayIn> ways = open_ways(options);
  std::erase_if(ways, [&](WayIn way) {
    return !maps_certificates(options, way) || has_leaf_users(options, way) != of_leaf_users;
  });
  return ways;
}

}  // namespace

Options without_users(Options& all) {
  std::vector<User> users = std::exchange(all.authorization.users, {});
  std::vector<std::string> accounts = std::exchange(all.accounts, {});
  std::vector<AccountOptions> account_options = std::exchange(all.account_options, {});
  Options rest = all;
  all.authorization.users = std::move(users);
  all.accounts = std::move(accounts);
  all.account_options = std::move(account_options);
  return rest;
}

Settings::Settings(Options now, int64_t since, std::shared_ptr<PermissionSets> permission_sets)
    : options(std::move(now)),
      leaf_user_list(as_users(options.leafnodes.users)),
      users(options.authorization.users),
      leaf_users(leaf_user_list),
      sorted_accounts(places_by_name(options.accounts)),
      sorted_account_options(places_by_name(options.account_options)),
      certificate_users(options.authorization.users, mapped_ways(options, false)),
      leaf_certificate_users(leaf_user_list, mapped_ways(options, true)),
      proxies(options.trusted_proxies),
      sets(std::move(permission_sets)),
      since_wall_ns(since) {}

std::string_view Settings::no_auth_user(WayIn way) const {
  if (const std::string& name = options.mqtt.authorization.no_auth_user;
      way == kMqttWebsocket && !name.empty())
    if (const User* const user = users.find_login(name);
        user != nullptr && !user->connection_types.empty() && may_use(*user, way))
      return name;
  return no_auth_user_of(options, way);
}

std::shared_ptr<const PermissionSet> Settings::rights_of(const User& user,
                                                         Protocol protocol) const {
  Permissions rules = with_topic_rules(user.permissions, protocol);
  // The service that decides about logins is asked, and does not ask.
  const AuthCalloutOptions& callout = options.auth_callout;
  if (callout.enabled() &&
      std::ranges::find(callout.auth_users, login_name(user)) != callout.auth_users.end() &&
      (user.account.empty() ? Accounts::kGlobal : user.account) == callout.account)
    rules.publish.deny.emplace_back("$SYS.REQ.USER.AUTH");
  using Holder = PermissionSet::Holder;
  return sets->get(rules, false,
                   is_default_user(options, login_name(user)) ? Holder::anybody : Holder::client);
}

Login Settings::login(WayIn way, const Credentials& given) const {
  const Authorization& rules = authorization(way);
  const Users& known = users_of(way);
  const bool in_process = way.transport == Transport::in_process;
  Login login;
  login.user = given.user;
  // A leaf node that is no configured user joins the account of the `leafnodes` block.
  if (way.protocol == Protocol::leaf) login.account = options.leafnodes.account;
  if (known.empty()) {
    if (!requires_configured_login(options, way)) return login;
    if (!rules.has_logins() || has_leaf_users(options, way)) {
      login.known = false;
      login.refusal = way.protocol == Protocol::leaf
                          ? "this port needs a login, and leaf nodes have none; add a user to "
                            "`authorization` of `leafnodes`"
                          : "this port needs a login, and there is no user; add one";
      return login;
    }
    // Without any of them only the token of an OpenID provider lets somebody in.
    login.known = (!rules.user.empty() || !rules.password.empty() || !rules.token.empty()) &&
                  !(in_process && options.authorization.proxy_required);
    login.refusal = "the client sent no OpenID token";
    login.secret = Secret{rules.user, rules.password, rules.token};
    login.proxy_required = options.authorization.proxy_required;
    if (rules.token.empty()) login.identity = identity_of({}, rules.user);
    return login;
  }
  const std::string_view default_user = no_auth_user(way);
  const User* user = known.find_key(given.nkey);
  const bool by_key = user != nullptr, unnamed = !by_key && nobody(given);
  if (by_key)
    login.user = given.nkey;
  else if (unnamed)
    login.user = default_user;
  if (!by_key) user = known.find(login.user);
  if (unnamed && user == nullptr) user = known.find_key(login.user);
  if (login.user.empty())
    login.refusal = "the client sent no user name";
  else if (user == nullptr)
    login.refusal = "there is no such user";
  else if (!may_use(*user, way))
    login.refusal = "the user may not use this connection type";
  else if (in_process && user->proxy_required)
    login.refusal = "the user must connect through a trusted proxy";
  // A user that a certificate or a port stands for has no password, and must not log in by its name alone.
  else if (!by_key && !unnamed && login.user != default_user &&
           (certificate_users_of(way).alone_vouch_for(*user) ||
            (user->password.empty() && !in_process && is_default_user(options, login.user))))
    login.refusal = "the user can log in only with a certificate, or as a listener's default user";
  login.known = login.refusal.empty();
  if (!login.known) return login;
  if (by_key && login.user != default_user)
    login.key = nkey::parse_public(user->nkey);
  else if (!by_key && !unnamed)
    login.secret = Secret{login.user, user->password, {}};
  if (login.user != kGlobalUser) login.account = user->account;
  login.rights = rights_of(*user, way.protocol);
  login.proxy_required = user->proxy_required;
  login.identity = identity_of_user(options, way, *user);
  login.sender = {user->sender_header, user->trust_sender_header};
  return login;
}

Login Settings::login(WayIn way, const Credentials& given, std::string_view certificate) const {
  const Users& known = users_of(way);
  if (!mapped(way) || known.find_key(given.nkey) != nullptr) return login(way, given);
  Login login;
  if (const std::optional<CertificateNames> names = CertificateNames::read(certificate))
    login.user = certificate_users_of(way).find(*names, known, way);
  const User* const user = known.find(login.user);
  // As in nats-server, the only user of the `leafnodes` block may log in by its password.
  if (user == nullptr && has_leaf_users(options, way) && leaf_user_list.size() == 1 &&
      !leaf_user_list.front().password.empty())
    return this->login(way, given);
  login.known = user != nullptr;
  login.refusal = "its certificate names no user";
  if (!login.known) return login;
  login.secret = Secret{login.user, user->password, {}};
  login.account = user->account;
  login.rights = rights_of(*user, way.protocol);
  login.proxy_required = user->proxy_required;
  login.identity = identity_of_user(options, way, *user);
  login.sender = {user->sender_header, user->trust_sender_header};
  return login;
}

bool Settings::same_logins(const Settings& other) const {
  const Options& theirs = other.options;
  const auto same_way = [&](WayIn way) {
    const MqttLogin* const login = mqtt_login_of(options, way);
    const MqttLogin* const their_login = mqtt_login_of(theirs, way);
    return no_auth_user(way) == other.no_auth_user(way) && mapped(way) == other.mapped(way) &&
           (login && their_login ? *login == *their_login : login == their_login);
  };
  std::vector<WayIn> ways = open_ways(options);
  ways.insert(ways.end(), {kNatsTcp, kNatsWebsocket});  // a program may hand such sockets over
  return std::ranges::all_of(ways, same_way) && options.accounts == theirs.accounts &&
         // The service of an auth callout receives the tags, and may decide by them.
         (!options.auth_callout.enabled() || options.server_tags == theirs.server_tags) &&
         options.operators.pinned_accounts == theirs.operators.pinned_accounts &&
         options.authorization == theirs.authorization &&
         options.websocket.authorization == theirs.websocket.authorization &&
         options.mqtt.authorization == theirs.mqtt.authorization &&
         options.leafnodes.users == theirs.leafnodes.users &&
         options.leafnodes.require_login == theirs.leafnodes.require_login &&
         options.leafnodes.account == theirs.leafnodes.account &&
         // Users of an OpenID provider or of on_login may have the default permissions of their account.
         ((options.authorization.openid.empty() && options.on_login == nullptr) ||
          options.account_options == theirs.account_options);
}

size_t Settings::bit_of(std::string_view name) {
  return std::hash<std::string_view>()(name.empty() ? Accounts::kGlobal : name) % kNameBits;
}

void Settings::note_changes(const Settings& before) {
  reloads_ = before.reloads_ + 1;
  // An auth callout may have been asked about another user than the one that it has granted.
  changes_names_only_ = users.empty() == before.users.empty() && !options.auth_callout.enabled() &&
                        differ_in_users_only(before.options, options);
  if (!changes_names_only_) return;
  for (const User& was : before.options.authorization.users)
    if (const User* const now = users.find_login(login_name(was)); now == nullptr || *now != was)
      changed_names_[bit_of(login_name(was))] = true;
  for (const std::string& name : before.options.accounts)
    if (!has_account(name)) changed_names_[bit_of(name)] = true;
  for (const Settings* const one : {&before, &std::as_const(*this)})
    for (const AccountOptions& account : one->options.account_options) {
      const AccountOptions* const other =
          (one == this ? before : *this).options_of_account(account.name);
      if (other == nullptr || *other != account) changed_names_[bit_of(account.name)] = true;
    }
}

// A reactor may skip the settings of a reload that another one follows at once.
bool Settings::is_unchanged_for(const Settings& before, std::string_view user,
                                std::string_view account) const {
  return changes_names_only_ && reloads_ == before.reloads_ + 1 && !changed_names_[bit_of(user)] &&
         !changed_names_[bit_of(account)];
}

proto::Info Settings::info(WayIn way) const {
  const bool websocket = way.transport == Transport::websocket;
  proto::Info own = websocket ? ws_info : tcp_info;
  if (!way.is_further_listener()) return own;
  own.tls_required = tls(way).enabled();
  own.tls_available = websocket && own.tls_required;
  own.tls_verify = own.tls_required && tls(way).verify;
  const std::string_view default_user = no_auth_user(way);
  own.auth_required =
      login_required(way) && (websocket || default_user.empty() || default_user == kGlobalUser);
  return own;
}

bool Settings::trusts_proxy(const std::string& key) const {
  return key.empty() || std::ranges::find(options.proxy_keys, key) != options.proxy_keys.end();
}

bool Settings::has_account(std::string_view name) const {
  return name == Accounts::kGlobal || name == system_account() ||
         find_by_name(options.accounts, sorted_accounts, name) != nullptr;
}

const AccountOptions* Settings::options_of_account(std::string_view name) const {
  return find_by_name(options.account_options, sorted_account_options, name);
}

int64_t Settings::auth_timeout_ns(WayIn way) const {
  if (way.protocol == Protocol::leaf) {
    const LeafnodeOptions& hub = options.leafnodes;
    if (hub.login_timeout_ns > 0) return hub.login_timeout_ns;
    return kDefaultAuthTimeoutNs + (tls(way).enabled() ? tls(way).handshake_timeout_ns() : 0);
  }
  // Also if that block has nothing else, and so leaves the logins to another one.
  if (way.protocol == Protocol::mqtt && options.mqtt.authorization.timeout_ns > 0)
    return options.mqtt.authorization.timeout_ns;
  if (const int64_t given = authorization(way).timeout_ns; given > 0) return given;
  const TlsOptions& own = tls(way);
  if (!own.enabled()) return kDefaultAuthTimeoutNs;
  return std::min(own.handshake_timeout_ns(), INT64_MAX - kNsPerSecond) + kNsPerSecond;
}

}  // namespace pipit
