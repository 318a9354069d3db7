#include "server/broker/settings.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "server/accounts/account.h"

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
      users(options.authorization.users),
      sorted_accounts(places_by_name(options.accounts)),
      sorted_account_options(places_by_name(options.account_options)),
      certificate_users(options),
      proxies(options.trusted_proxies),
      sets(std::move(permission_sets)),
      since_wall_ns(since) {}

std::shared_ptr<const PermissionSet> Settings::rights_of(const User& user) const {
  // The service that decides about logins is asked, and does not ask.
  const AuthCalloutOptions& callout = options.auth_callout;
  if (callout.enabled() &&
      std::ranges::find(callout.auth_users, user.name) != callout.auth_users.end() &&
      (user.account.empty() ? Accounts::kGlobal : user.account) == callout.account) {
    Permissions fewer = user.permissions;
    fewer.publish.deny.emplace_back("$SYS.REQ.USER.AUTH");
    return sets->get(fewer);
  }
  return sets->get(user.permissions);
}

Login Settings::leaf_login(const Credentials& given) const {
  Login login;
  login.user = given.nkey.empty() ? given.user : given.nkey;
  const auto found = std::ranges::find_if(options.leafnodes.users, [&](const LeafUser& user) {
    return user.nkey.empty() ? user.name == login.user : user.nkey == login.user;
  });
  login.known = found != options.leafnodes.users.end() && !login.user.empty();
  if (!login.known) return login;
  if (found->nkey.empty())
    login.secret = Secret{found->name, found->password, {}};
  else
    login.key = nkey::parse_public(found->nkey);
  login.account = found->account;
  login.proxy_required = found->proxy_required;
  return login;
}

Login Settings::login(Wire wire, const Credentials& given) const {
  if (has_leaf_users(wire)) return leaf_login(given);
  const Authorization& rules = authorization(wire);
  Login login;
  login.user = given.user;
  if (!rules.required()) return login;
  if (users.empty()) {
    // Without any of them only the token of an OpenID provider lets somebody in.
    login.known = (!rules.user.empty() || !rules.password.empty() || !rules.token.empty()) &&
                  !(wire == Wire::inproc && options.authorization.proxy_required);
    login.secret = Secret{rules.user, rules.password, rules.token};
    login.proxy_required = options.authorization.proxy_required;
    return login;
  }
  const User* user = users.find_key(given.nkey);
  const bool by_key = user != nullptr, unnamed = !by_key && nobody(given);
  if (by_key)
    login.user = given.nkey;
  else if (unnamed)
    login.user = rules.no_auth_user;
  if (!by_key) user = users.find(login.user);
  if (unnamed && user == nullptr) user = users.find_key(login.user);
  login.known =
      user != nullptr && may_use(*user, wire) && !(wire == Wire::inproc && user->proxy_required);
  if (!by_key && !unnamed && login.known && login.user != rules.no_auth_user)
    login.known = !certificate_users.alone_vouch_for(*user);
  if (!login.known) return login;
  if (by_key && login.user != rules.no_auth_user)
    login.key = nkey::parse_public(user->nkey);
  else if (!by_key && !unnamed)
    login.secret = Secret{login.user, user->password, {}};
  login.account = user->account;
  login.rights = rights_of(*user);
  login.proxy_required = user->proxy_required;
  return login;
}

Login Settings::login(Wire wire, const Credentials& given, std::string_view certificate) const {
  if (!mapped(wire) || users.find_key(given.nkey) != nullptr) return login(wire, given);
  Login login;
  if (const std::optional<CertificateNames> names = CertificateNames::read(certificate))
    login.user = certificate_users.find(*names, users, wire);
  const User* const user = users.find(login.user);
  login.known = user != nullptr;
  if (!login.known) return login;
  login.secret = Secret{login.user, user->password, {}};
  login.account = user->account;
  login.rights = rights_of(*user);
  login.proxy_required = user->proxy_required;
  return login;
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

int64_t Settings::auth_timeout_ns(Wire wire) const {
  if (wire == Wire::leaf) {
    const LeafnodeOptions& hub = options.leafnodes;
    if (hub.login_timeout_ns > 0) return hub.login_timeout_ns;
    return kDefaultAuthTimeoutNs + (hub.tls.enabled() ? hub.tls.handshake_timeout_ns() : 0);
  }
  if (const int64_t given = authorization(wire).timeout_ns; given > 0) return given;
  const TlsOptions& own = tls(wire);
  if (!own.enabled()) return kDefaultAuthTimeoutNs;
  return std::min(own.handshake_timeout_ns(), INT64_MAX - kNsPerSecond) + kNsPerSecond;
}

}  // namespace pipit
