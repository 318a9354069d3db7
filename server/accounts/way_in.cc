#include "server/accounts/way_in.h"

#include <algorithm>
#include <iterator>

#include "pipit/result.h"
#include "server/accounts/users.h"

namespace pipit {
namespace {

// clang-format off
constexpr WayRules kWayRules[] = {
    {Protocol::nats,     Transport::tcp,        ConfigBlock::server,    ConfigBlock::server,    true,  "STANDARD",    "nats",      "tcp",            "cid"},
    {Protocol::nats,     Transport::websocket,  ConfigBlock::websocket, ConfigBlock::websocket, true,  "WEBSOCKET",   "websocket", "websocket",      "wid"},
    {Protocol::http,     Transport::websocket,  ConfigBlock::websocket, ConfigBlock::websocket, false, "WEBSOCKET",   "websocket", "websocket",      "wid"},
    {Protocol::mqtt,     Transport::tcp,        ConfigBlock::mqtt,      ConfigBlock::mqtt,      false, "MQTT",        "mqtt",      "mqtt",           "mid"},
    {Protocol::mqtt,     Transport::websocket,  ConfigBlock::mqtt,      ConfigBlock::websocket, false, "MQTT_WS",     "mqtt",      "mqtt-websocket", "mid_ws"},
    {Protocol::leaf,     Transport::tcp,        ConfigBlock::leafnodes, ConfigBlock::leafnodes, true,  "LEAFNODE",    "",          "leafnode",       "lid"},
    {Protocol::leaf,     Transport::websocket,  ConfigBlock::leafnodes, ConfigBlock::websocket, true,  "LEAFNODE_WS", "",          "leafnode",       "lid"},
    {Protocol::nats,     Transport::in_process, ConfigBlock::server,    ConfigBlock::server,    false, "IN_PROCESS",  "nats",      "in-process",     "cid"},
    {Protocol::internal, Transport::in_process, ConfigBlock::server,    ConfigBlock::server,    false, "",            "nats",      "in-process",     "cid"},
};
// clang-format on

const TlsOptions& tls_of_block(const Options& options, ConfigBlock block) {
  switch (block) {
    case ConfigBlock::websocket:
      return options.websocket.tls;
    case ConfigBlock::mqtt:
      return options.mqtt.tls;
    case ConfigBlock::leafnodes:
      return options.leafnodes.tls;
    case ConfigBlock::server:
      break;
  }
  return options.tls;
}

WayIn way_of_listener(ListenerOptions::Protocol protocol, size_t index) {
  using Kind = ListenerOptions::Protocol;
  WayIn way = protocol == Kind::nats        ? kNatsTcp
              : protocol == Kind::websocket ? kNatsWebsocket
              : protocol == Kind::mqtt      ? kMqttTcp
                                            : kLeafTcp;
  way.listener = static_cast<uint16_t>(index);
  return way;
}

// True if `way` is not MQTT, but uses a listener whose `mqtt_login` confines the MQTT clients.
bool is_beside_mqtt_login(const Options& options, WayIn way) {
  if (way.protocol == Protocol::mqtt || !way.is_further_listener()) return false;
  const MqttLogin& login = options.listeners[way.listener].mqtt_login;
  return !login.account.empty() || !login.users.empty() ||
         login.default_permissions != Permissions();
}

bool is_leaf_by_websocket(WayIn way) {
  return way.protocol == Protocol::leaf && way.transport == Transport::websocket;
}

std::string_view configured_no_auth_user(const Options& options, WayIn way) {
  const WayRules& rules = rules_of(way);
  const Authorization& block = authorization_of(options, way);
  if (!way.is_further_listener()) return block.no_auth_user;
  // The user of a WebSocket listener counts for no leaf node, and for MQTT only if the `mqtt` block sets no login or user.
  const bool of_listener =
      rules.own_block == rules.port_block ||
      (rules.own_block == ConfigBlock::mqtt && &block != &options.mqtt.authorization);
  const std::string& own = options.listeners[way.listener].no_auth_user;
  if (of_listener && !own.empty()) return own;
  return block.no_auth_user == kGlobalUser && !is_beside_mqtt_login(options, way)
             ? kGlobalUser
             : std::string_view();
}

}  // namespace

std::span<const WayRules> all_way_rules() { return kWayRules; }

const WayRules& rules_of(WayIn way) {
  const WayRules* const found = std::ranges::find_if(kWayRules, [way](const WayRules& row) {
    return row.protocol == way.protocol && row.transport == way.transport;
  });
  PIPIT_ASSERT(found != std::end(kWayRules));
  return *found;
}

std::vector<WayIn> open_listeners(const Options& options) {
  std::vector<WayIn> ways;
  if (!options.dont_listen) ways.push_back(kNatsTcp);
  if (options.websocket.enabled()) ways.push_back(kNatsWebsocket);
  if (options.leafnodes.port != 0) ways.push_back(kLeafTcp);
  if (options.mqtt.enabled()) ways.push_back(kMqttTcp);
  for (size_t i = 0; i < options.listeners.size(); ++i)
    ways.push_back(way_of_listener(options.listeners[i].protocol, i));
  return ways;
}

bool passes_websockets(const Options& options, Protocol protocol) {
  return protocol == Protocol::mqtt ? options.mqtt.enabled() : options.leafnodes.port != 0;
}

std::vector<WayIn> open_ways(const Options& options) {
  const std::vector<WayIn> listeners = open_listeners(options);
  std::vector<WayIn> ways = listeners;
  for (const Protocol other : {Protocol::mqtt, Protocol::leaf}) {
    if (!passes_websockets(options, other)) continue;
    for (const WayIn way : listeners)
      if (way.transport == Transport::websocket) ways.push_back(way.with(other));
  }
  return ways;
}

bool may_decide(const Options& options, WayIn way, AuthMethod method) {
  // The connecting thread checks the passwords of in-process clients itself.
  if (way.transport == Transport::in_process) return method == AuthMethod::openid;
  return !has_leaf_users(options, way) || method == AuthMethod::proxy ||
         method == AuthMethod::nkey || method == AuthMethod::password;
}

const Authorization& authorization_of(const Options& options, WayIn way) {
  const WayRules& rules = rules_of(way);
  if (rules.own_block == ConfigBlock::mqtt && options.mqtt.authorization.required())
    return options.mqtt.authorization;
  // The credentials of web visitors must not let them connect as leaf nodes.
  if (rules.port_block == ConfigBlock::websocket && rules.own_block != ConfigBlock::leafnodes &&
      options.websocket.authorization.required())
    return options.websocket.authorization;
  return options.authorization;
}

bool requires_configured_login(const Options& options, WayIn way) {
  return authorization_of(options, way).required() || has_leaf_users(options, way) ||
         (is_leaf_by_websocket(way) && options.websocket.authorization.required()) ||
         is_beside_mqtt_login(options, way);
}

bool requires_login(const Options& options, WayIn way) {
  return requires_configured_login(options, way) || options.on_login != nullptr ||
         options.auth_callout.enabled() || options.operators.enabled();
}

std::string_view no_auth_user_of(const Options& options, WayIn way) {
  if (has_leaf_users(options, way)) return {};
  // The MQTT port may be private while the WebSocket port is public.
  if (way == kMqttWebsocket) way = kNatsWebsocket;
  const std::string_view name = configured_no_auth_user(options, way);
  if (!is_leaf_by_websocket(way)) return name;
  const WayIn port = way.with(Protocol::nats);
  const bool is_user_of_port =
      name == configured_no_auth_user(options, port) && !maps_certificates(options, port);
  return is_user_of_port ? name : std::string_view();
}

bool is_default_user(const Options& options, std::string_view name) {
  return name == kGlobalUser || name == options.authorization.no_auth_user ||
         name == options.websocket.authorization.no_auth_user ||
         name == options.mqtt.authorization.no_auth_user ||
         std::ranges::find(options.listeners, name, &ListenerOptions::no_auth_user) !=
             options.listeners.end();
}

const TlsOptions& tls_of(const Options& options, WayIn way) {
  if (way.is_further_listener()) return options.listeners[way.listener].tls;
  return tls_of_block(options, rules_of(way).port_block);
}

// As in nats-server, the blocks `mqtt` and `leafnodes` also map the certificates of their clients that come by WebSocket.
bool maps_certificates(const Options& options, WayIn way) {
  if (way.transport == Transport::in_process) return false;
  const WayRules& rules = rules_of(way);
  const TlsOptions& port = tls_of(options, way);
  if (rules.own_block == rules.port_block) return port.verify_and_map;
  const bool by_own_block = tls_of_block(options, rules.own_block).verify_and_map;
  if (rules.own_block == ConfigBlock::leafnodes) return by_own_block;
  return port.verify_and_map || (by_own_block && port.verify);
}

const MqttLogin* mqtt_login_of(const Options& options, WayIn way) {
  if (way.protocol != Protocol::mqtt) return nullptr;
  if (way.is_further_listener()) return &options.listeners[way.listener].mqtt_login;
  return way == kMqttTcp ? &options.mqtt.mqtt_login : nullptr;
}

MqttLogin::Name mqtt_name_of(const Options& options, WayIn way) {
  const MqttLogin* const login = mqtt_login_of(options, way);
  return login == nullptr ? MqttLogin::Name::off : login->name;
}

bool takes_names_from_certificates(const Options& options) {
  return is_from_certificate(options.mqtt.mqtt_login.name) ||
         std::ranges::any_of(options.listeners, [](const ListenerOptions& listener) {
           return is_from_certificate(listener.mqtt_login.name);
         });
}

}  // namespace pipit
