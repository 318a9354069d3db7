#include "server/config/left_out.h"

#include <algorithm>

#include "pipit_config.h"
#include "server/accounts/password_hash.h"
#include "server/config/config_listeners.h"
#include "server/config/config_origins.h"
#include "server/config/config_passwords.h"

namespace pipit {

std::vector<std::string> left_out(const Options& options) {
  std::vector<std::string> missing;
  // The place of `fields` is looked for in all users and accounts: only for an error.
  const auto want = [&](bool wanted, bool built, const char* what, const auto&... fields) {
    if (wanted && !built)
      missing.push_back(error_at(position_of(options, fields...),
                                 std::string(what) + " is left out of this build"));
  };
  const WebsocketOptions& websocket = options.websocket;
  want(websocket.enabled(), PIPIT_WEBSOCKET, "websocket", websocket.port);
  want(serves(options, ListenerOptions::Protocol::websocket) && websocket.compression,
       PIPIT_DEFLATE, "websocket compression", websocket.compression);
  want(options.tls.enabled() || websocket.tls.enabled() || options.leafnodes.tls.enabled() ||
           options.mqtt.tls.enabled(),
       PIPIT_TLS, "tls", options.tls.certificates, websocket.tls.certificates,
       options.leafnodes.tls.certificates, options.mqtt.tls.certificates);
  want(options.mqtt.enabled(), PIPIT_MQTT, "mqtt", options.mqtt.port);
  for (const ListenerOptions& listener : options.listeners) {
    using Kind = ListenerOptions::Protocol;
    want(listener.protocol == Kind::websocket, PIPIT_WEBSOCKET, "websocket", listener.protocol);
    want(listener.protocol == Kind::mqtt, PIPIT_MQTT, "mqtt", listener.protocol);
    want(listener.tls.enabled(), PIPIT_TLS, "tls", listener.tls.certificates);
  }
  want(options.jetstream.enabled, PIPIT_JETSTREAM, "jetstream", options.jetstream.enabled);
  for (const Authorization* a :
       {&options.authorization, &websocket.authorization, &options.mqtt.authorization}) {
    want(!a->openid.empty(), PIPIT_NKEYS || PIPIT_TLS, "openid", a->openid);
  }
  want(options.operators.enabled(), PIPIT_NKEYS, "operator mode", options.operators.jwts,
       options.operators.trusted_keys);
  want(options.auth_callout.enabled(), PIPIT_NKEYS, "auth_callout", options.auth_callout.issuer);
  want(!options.proxy_keys.empty(), PIPIT_NKEYS, "proxies", options.proxy_keys);
  for (const LeafRemote& remote : options.leafnodes.remotes) {
    const bool secure = std::ranges::any_of(remote.urls, [](const std::string& url) {
      return url.starts_with("tls:") || url.starts_with("wss:");
    });
    want(remote.tls.enabled || secure, PIPIT_TLS, "tls", remote.tls.enabled, remote.urls);
    want(remote.ws_compression, PIPIT_WEBSOCKET && PIPIT_DEFLATE, "websocket compression",
         remote.ws_compression);
    want(!remote.credentials.empty() || !remote.nkey.empty(), PIPIT_NKEYS, "nkeys",
         remote.credentials, remote.nkey);
  }
  for (const User& user : options.authorization.users) {
    want(!user.nkey.empty(), PIPIT_NKEYS, "nkeys", user.nkey);
  }
  for (const std::string* password : configured_passwords(options)) {
    const PasswordForm form = password_form(*password);
    want(form == PasswordForm::bcrypt, PIPIT_BCRYPT, "bcrypt", *password);
    want(form == PasswordForm::mosquitto_pbkdf2, PIPIT_TLS, "tls, which a $7$ hash needs,",
         *password);
  }
  return missing;
}

}  // namespace pipit
