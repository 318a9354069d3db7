#include "server/config/left_out.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include "pipit_config.h"
#include "server/accounts/password_hash.h"
#include "server/config/config_listeners.h"
#include "server/config/config_origins.h"
#include "server/config/config_passwords.h"

namespace pipit {

namespace {

// By PartId.
constexpr std::array<bool, kPartNames.size()> kIsPartBuilt = {
    PIPIT_JETSTREAM, PIPIT_MQTT,   PIPIT_HISTORY, PIPIT_PRESENCE, PIPIT_HTTP,
    PIPIT_TOKENS,    PIPIT_FRONTS, PIPIT_MONITOR, PIPIT_OUTBOX,   PIPIT_LEAF};

std::string lack_of_part(const std::string& what, PartId part) {
  const std::string name(name_of(part)), needs = what + " needs the part " + name;
  if (kIsPartBuilt[static_cast<size_t>(part)])
    return needs + ", which this server was created without";
  return (what == name ? name : needs + ", which") + " is left out of this build";
}

}  // namespace

std::vector<std::string> left_out(const Options& options, PartSet parts) {
  std::vector<std::string> missing;
  // The place of `fields` is looked for in all users and accounts: only for an error.
  const auto want = [&](bool wanted, bool built, const char* what, const auto&... fields) {
    if (wanted && !built)
      missing.push_back(error_at(position_of(options, fields...),
                                 std::string(what) + " is left out of this build"));
  };
  const auto want_part = [&](bool wanted, PartId part, const char* what, const auto&... fields) {
    if (wanted && !parts.has(part))
      missing.push_back(error_at(position_of(options, fields...), lack_of_part(what, part)));
  };
  const auto want_tokens = [&](bool wanted, bool built, const char* what, const auto&... fields) {
    want_part(wanted, PartId::tokens, what, fields...);
    want(wanted && parts.has(PartId::tokens), built, what, fields...);
  };
  const auto want_streams = [&](const auto& block) {
    // JetStream that is enabled has its own error.
    want_part(!options.jetstream.enabled && !(block.streams.empty() && block.buckets.empty()),
              PartId::jetstream, "jetstream", block.streams, block.buckets);
  };
  const WebsocketOptions& websocket = options.websocket;
  want(websocket.enabled(), PIPIT_WEBSOCKET, "websocket", websocket.port);
  want(serves(options, ListenerOptions::Protocol::websocket) && websocket.compression,
       PIPIT_DEFLATE, "websocket compression", websocket.compression);
  if (PIPIT_WEBSOCKET) {
    want_part(websocket.http_api, PartId::http, "http_api", websocket.http_api);
    want_part(!websocket.files.empty(), PartId::http, "files", websocket.files);
    for (const PartId part : {PartId::http, PartId::monitor})
      want_part(websocket.healthz, part, "healthz", websocket.healthz);
  }
  want(options.tls.enabled() || websocket.tls.enabled() || options.leafnodes.tls.enabled() ||
           options.mqtt.tls.enabled(),
       PIPIT_TLS, "tls", options.tls.certificates, websocket.tls.certificates,
       options.leafnodes.tls.certificates, options.mqtt.tls.certificates);
  want_part(options.mqtt.enabled(), PartId::mqtt, "mqtt", options.mqtt.port);
  for (const ListenerOptions& listener : options.listeners) {
    using Kind = ListenerOptions::Protocol;
    want(listener.protocol == Kind::websocket, PIPIT_WEBSOCKET, "websocket", listener.protocol);
    want_part(listener.protocol == Kind::mqtt, PartId::mqtt, "mqtt", listener.protocol);
    want_part(listener.protocol == Kind::leaf, PartId::leaf, "leafnodes", listener.protocol);
    want(listener.tls.enabled(), PIPIT_TLS, "tls", listener.tls.certificates);
  }
  want_part(options.monitor_port() != 0, PartId::monitor, "the monitoring port", options.http_port,
            options.https_port);
  want_part(!options.system_account.empty() ||
                std::ranges::find(options.accounts, "$SYS") != options.accounts.end(),
            PartId::monitor, "the system account", options.system_account, options.accounts);
  want_part(options.jetstream.enabled, PartId::jetstream, "jetstream", options.jetstream.enabled);
  want_streams(options.jetstream);
  for (const AccountOptions& account : options.account_options) {
    want_streams(account.jetstream);
    const RoomOptions& rooms = account.rooms;
    want_part(!rooms.history.empty(), PartId::history, "history", rooms.history);
    want_part(!rooms.presence.empty(), PartId::presence, "presence", rooms.presence);
  }
  for (const Authorization* a :
       {&options.authorization, &websocket.authorization, &options.mqtt.authorization}) {
    want_tokens(!a->openid.empty(), PIPIT_NKEYS || PIPIT_TLS, "openid", a->openid);
  }
  const OperatorOptions& operators = options.operators;
  want_tokens(operators.enabled() || !operators.default_sentinel.empty(), PIPIT_NKEYS,
              "operator mode", operators.jwts, operators.trusted_keys, operators.default_sentinel);
  want_tokens(options.auth_callout.enabled(), PIPIT_NKEYS, "auth_callout",
              options.auth_callout.issuer);
  want(!options.proxy_keys.empty(), PIPIT_NKEYS, "proxies", options.proxy_keys);
  const LeafnodeOptions& leafnodes = options.leafnodes;
  want_part(leafnodes.port != 0 || !leafnodes.remotes.empty(), PartId::leaf, "leafnodes",
            leafnodes.port, leafnodes.remotes);
  want_part(leafnodes.rooms, PartId::fronts, "rooms", leafnodes.rooms);
  for (const LeafUser& user : leafnodes.users)
    want_tokens(!user.nkey.empty(), PIPIT_NKEYS, "nkeys", user.nkey, leafnodes.users);
  for (const LeafRemote& remote : leafnodes.remotes) {
    const bool secure = std::ranges::any_of(remote.urls, [](const std::string& url) {
      return url.starts_with("tls:") || url.starts_with("wss:");
    });
    want(remote.tls.enabled || secure, PIPIT_TLS, "tls", remote.tls.enabled, remote.urls);
    want(remote.ws_compression, PIPIT_WEBSOCKET && PIPIT_DEFLATE, "websocket compression",
         remote.ws_compression);
    want(!remote.credentials.empty() || !remote.nkey.empty(), PIPIT_NKEYS, "nkeys",
         remote.credentials, remote.nkey);
    want_part(!remote.outbox.subjects.empty(), PartId::outbox, "outbox", remote.outbox.subjects);
    want_part(remote.rooms, PartId::fronts, "rooms", remote.rooms);
  }
  for (const User& user : options.authorization.users)
    want_tokens(!user.nkey.empty(), PIPIT_NKEYS, "nkeys", user.nkey);
  for (const std::string* password : configured_passwords(options)) {
    const PasswordForm form = password_form(*password);
    want(form == PasswordForm::bcrypt, PIPIT_BCRYPT, "bcrypt", *password);
    want(form == PasswordForm::mosquitto_pbkdf2, PIPIT_TLS, "tls, which a $7$ hash needs,",
         *password);
  }
  return missing;
}

}  // namespace pipit
