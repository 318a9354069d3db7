// Settings: the options that hold now, and what follows from them. Immutable: a reload makes new
// ones.
#pragma once
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "protocol/connect_info.h"
#include "server/accounts/abuse_address.h"
#include "server/accounts/auth.h"
#include "server/accounts/certificate_users.h"
#include "server/accounts/permission_sets.h"
#include "server/accounts/users.h"
#include "server/accounts/way_in.h"
#include "server/broker/peer_info.h"
#include "server/broker/stats.h"

namespace pipit {

struct Settings {
  Settings() = default;
  Settings(Options now, int64_t since, std::shared_ptr<PermissionSets> permission_sets);
  Settings(const Settings&) = delete;  // users are found in its own options

  const Authorization& authorization(WayIn way) const { return authorization_of(options, way); }
  // no_auth_user_of(); but that of the `mqtt` block also applies on the WebSocket port if its connection types name MQTT_WS.
  std::string_view no_auth_user(WayIn way) const;
  const TlsOptions& tls(WayIn way) const { return tls_of(options, way); }
  const Users& users_of(WayIn way) const {
    return has_leaf_users(options, way) ? leaf_users : users;
  }
  const CertificateUsers& certificate_users_of(WayIn way) const {
    return has_leaf_users(options, way) ? leaf_certificate_users : certificate_users;
  }
  // True if a client is either one of users_of(), or has an authenticator's proof. The list may be empty.
  bool lists_users(WayIn way) const {
    return !users_of(way).empty() ||
           (authorization(way).require_login && !authorization(way).has_logins());
  }
  bool login_required(WayIn way) const { return requires_login(options, way); }
  // Whether INFO has something to sign.
  bool nonce_required() const {
    return users.has_keys() || options.operators.enabled() || !options.proxy_keys.empty();
  }
  // Whether a client may come, or stay, by the proxy with this key; empty: by none.
  bool trusts_proxy(const std::string& key) const;
  // Whom `given` makes a client that comes this way, and what that is checked against. Whether it needs a
  // proxy, and has one, is for the caller; within the process there is none.
  Login login(WayIn way, const Credentials& given) const;
  // The same, or, where the listener maps them, the user whom `certificate` names, as DER.
  Login login(WayIn way, const Credentials& given, std::string_view certificate) const;
  bool mapped(WayIn way) const { return maps_certificates(options, way) && !users_of(way).empty(); }
  // Whether logins need the certificate of a client.
  bool wants_certificate(WayIn way) const {
    return mapped(way) || options.on_login != nullptr || options.auth_callout.enabled() ||
           options.operators.enabled() || is_from_certificate(mqtt_name_of(options, way));
  }
  // True if every login has the same result with `other`.
  bool same_logins(const Settings& other) const;
  // Call it once, on the settings that replace `before`. Its time grows with the users and accounts.
  void note_changes(const Settings& before);
  // True if the change from `before` to these settings certainly changes nothing for a client that has logged in as this user
  // of this account, unless its certificate has named it.
  bool is_unchanged_for(const Settings& before, std::string_view user,
                        std::string_view account) const;
  // The address of the client itself. `socket_host` is that of its socket or PROXY header. `info` may be null.
  std::string_view client_host(const std::string& socket_host, const PeerInfo* info) const {
    const bool named = info != nullptr && !info->forwarded_for.empty();
    return named && proxies.contain(socket_host) ? info->forwarded_for : socket_host;
  }
  // Beside the global and the system account there are those of the options.
  bool has_account(std::string_view name) const;
  // Null: Options::account_options say nothing about it.
  const AccountOptions* options_of_account(std::string_view name) const;
  std::string_view system_account() const {
    return options.system_account.empty() ? std::string_view("$SYS") : options.system_account;
  }
  // Whether who connects from `host` may speak for others, by the PROXY protocol.
  bool may_be_proxy(std::string_view host) const {
    return options.proxy_protocol && (proxies.empty() || proxies.contain(host));
  }
  // Made when the first who has them logs in. Null: he may do everything.
  std::shared_ptr<const PermissionSet> rights_of(const User& user, Protocol protocol) const;
  // With TLS the time for a CONNECT includes that for the handshake, and one second.
  int64_t auth_timeout_ns(WayIn way) const;
  // The INFO that a connection starts with, but for client_id and client_ip.
  proto::Info info(WayIn way) const;

  Options options;
  std::vector<User> leaf_user_list;  // LeafnodeOptions::users
  Users users, leaf_users;
  // Places in options.accounts and options.account_options, by name: a reload looks up the account of each client.
  std::vector<uint32_t> sorted_accounts, sorted_account_options;
  CertificateUsers certificate_users, leaf_certificate_users;
  TrustedProxies proxies;
  std::shared_ptr<PermissionSets> sets;
  uint32_t login_version = 0;  // another one with each reload that changes authorization
  int64_t since_wall_ns = 0;   // Unix time
  proto::Info tcp_info, ws_info;

 private:
  static constexpr size_t kNameBits = 1 << 15;
  static size_t bit_of(std::string_view name);

  uint32_t reloads_ = 0;  // that came before these settings
  bool changes_names_only_ = false;
  // The users and accounts that the reload has changed or removed, by a hash of their names. Others may share a bit.
  std::bitset<kNameBits> changed_names_;
};

// A copy without users and accounts, of which there may be 100,000: those are in Settings. `all` is as
// before.
Options without_users(Options& all);

}  // namespace pipit
