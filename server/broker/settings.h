// Settings: the options that hold now, and what follows from them. Immutable: a reload makes new
// ones.
#pragma once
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
#include "server/broker/stats.h"

namespace pipit {

struct Settings {
  Settings() = default;
  Settings(Options now, int64_t since, std::shared_ptr<PermissionSets> permission_sets);
  Settings(const Settings&) = delete;  // users are found in its own options

  // The rules for who comes this way. Names of users are the same everywhere.
  const Authorization& authorization(Wire wire) const {
    const Authorization& own =
        wire == Wire::mqtt ? options.mqtt.authorization : options.websocket.authorization;
    const bool special =
        wire == Wire::mqtt || wire == Wire::websocket || wire == Wire::mqtt_websocket;
    return special && own.required() ? own : options.authorization;
  }
  // TLS of the listener for who comes this way.
  const TlsOptions& tls(Wire wire) const {
    if (wire == Wire::mqtt) return options.mqtt.tls;
    const bool websocket = wire == Wire::websocket || wire == Wire::mqtt_websocket;
    return websocket ? options.websocket.tls : options.tls;
  }
  // Whether a client has to say who it is before anything else.
  bool login_required(Wire wire) const {
    return authorization(wire).required() || options.on_login != nullptr ||
           options.auth_callout.enabled() || options.operators.enabled();
  }
  // Whether INFO has something to sign.
  bool nonce_required() const {
    return users.has_keys() || options.operators.enabled() || !options.proxy_keys.empty();
  }
  // Whether a client may come, or stay, by the proxy with this key; empty: by none.
  bool trusts_proxy(const std::string& key) const;
  // Whom `given` makes a client that comes this way, and what that is checked against. Whether it needs a
  // proxy, and has one, is for the caller; within the process there is none.
  Login login(Wire wire, const Credentials& given) const;
  // The same, or, where the listener maps them, the user whom `certificate` names, as DER.
  Login login(Wire wire, const Credentials& given, std::string_view certificate) const;
  bool mapped(Wire wire) const { return certificate_users.map(wire) && !users.empty(); }
  // Whether logins need what a client's certificate says. A WebSocket may turn out to carry MQTT.
  bool wants_certificate(Wire wire) const {
    return mapped(wire) || (wire == Wire::websocket && mapped(Wire::mqtt_websocket)) ||
           options.on_login != nullptr || options.auth_callout.enabled();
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
  // Whether leaf nodes log in as LeafnodeOptions::users.
  bool has_leaf_users(Wire wire) const { return is_leaf(wire) && !options.leafnodes.users.empty(); }
  // Made when the first who has them logs in. Null: he may do everything.
  std::shared_ptr<const PermissionSet> rights_of(const User& user) const;
  // With TLS the time for a CONNECT includes that for the handshake, and one second.
  int64_t auth_timeout_ns(Wire wire) const;
  // The INFO that a connection starts with, but for client_id and client_ip.
  const proto::Info& info(Wire wire) const { return wire == Wire::tcp ? tcp_info : ws_info; }

  Login leaf_login(const Credentials& given) const;

  Options options;
  Users users;
  // Places in options.accounts and options.account_options, by name: a reload looks up the account of each client.
  std::vector<uint32_t> sorted_accounts, sorted_account_options;
  CertificateUsers certificate_users;
  TrustedProxies proxies;
  std::shared_ptr<PermissionSets> sets;
  uint32_t login_version = 0;  // another one with each reload that changes authorization
  int64_t since_wall_ns = 0;   // Unix time
  proto::Info tcp_info, ws_info;
};

// A copy without users and accounts, of which there may be 100,000: those are in Settings. `all` is as
// before.
Options without_users(Options& all);

}  // namespace pipit
