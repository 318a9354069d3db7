// WayIn: how a client reaches the broker. The table in way_in.cc names, for each way, the blocks of the configuration
// that apply to it. A new way needs a row there, and its cells in tests/admission/.
#pragma once
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "pipit/options.h"

namespace pipit {

// `internal`: an endpoint of the server itself.
enum class Protocol : uint8_t { nats, http, mqtt, leaf, internal };
// `tcp` also stands for Unix sockets. `websocket` also stands for plain HTTP on the port for WebSockets.
enum class Transport : uint8_t { tcp, websocket, in_process };

struct WayIn {
  static constexpr uint16_t kUsualPort = UINT16_MAX, kMonitorPort = UINT16_MAX - 1;

  Protocol protocol = Protocol::nats;
  Transport transport = Transport::tcp;
  uint16_t listener = kUsualPort;  // an index in Options::listeners, or one of the two constants

  bool is_further_listener() const { return listener < kMonitorPort; }
  // The WayIn of a client that uses the protocol `other` on the same port.
  WayIn with(Protocol other) const { return {other, transport, listener}; }
  bool operator==(const WayIn&) const = default;
};

inline constexpr WayIn kNatsTcp{Protocol::nats, Transport::tcp};
inline constexpr WayIn kNatsWebsocket{Protocol::nats, Transport::websocket};
inline constexpr WayIn kMqttTcp{Protocol::mqtt, Transport::tcp};
inline constexpr WayIn kMqttWebsocket{Protocol::mqtt, Transport::websocket};
inline constexpr WayIn kLeafTcp{Protocol::leaf, Transport::tcp};
inline constexpr WayIn kPageClient{Protocol::nats, Transport::websocket, WayIn::kMonitorPort};
inline constexpr WayIn kInProcess{Protocol::nats, Transport::in_process};
inline constexpr WayIn kInternal{Protocol::internal, Transport::in_process};

// One for each Authenticator.
enum class AuthMethod : uint8_t {
  proxy,
  program,
  mqtt_login,
  callout,
  jwt,
  nkey,
  openid,
  password
};

// A block of the configuration; `server` is its top level.
enum class ConfigBlock : uint8_t { server, websocket, mqtt, leafnodes };

struct WayRules {
  Protocol protocol;
  Transport transport;
  ConfigBlock own_block;             // of the protocol: its logins take precedence
  ConfigBlock port_block;            // of the usual port: its TLS applies
  bool server_speaks_first;          // the server sends INFO, unless TLS has to come first
  std::string_view connection_type;  // in User::connection_types
  std::string_view client_type;      // in monitoring and in events of the system account
  const char* name;                  // for the program that embeds the server
  std::string_view log_label;        // before the number of a connection in the log
};
std::span<const WayRules> all_way_rules();
const WayRules& rules_of(WayIn way);
inline std::string_view client_type(WayIn way) { return rules_of(way).client_type; }
inline const char* transport_name(WayIn way) { return rules_of(way).name; }

// One way for each port and Unix socket that `options` open, without the monitoring port.
std::vector<WayIn> open_listeners(const Options& options);
// Whether the ports for WebSockets also accept MQTT or leaf nodes. Only the usual port of that protocol turns it on: an
// entry of Options::listeners may be private, and must not open a second way in.
bool passes_websockets(const Options& options, Protocol protocol);
// open_listeners(), and the other protocols that each WebSocket port accepts.
std::vector<WayIn> open_ways(const Options& options);

// True if only LeafnodeOptions::users may log in this way.
inline bool has_leaf_users(const Options& options, WayIn way) {
  return way.protocol == Protocol::leaf &&
         (!options.leafnodes.users.empty() || options.leafnodes.require_login);
}
// Whether this authentication method applies to a client that connects by `way`.
bool may_decide(const Options& options, WayIn way, AuthMethod method);
// The `authorization` block for `way`. Users always come from Options::authorization.
const Authorization& authorization_of(const Options& options, WayIn way);
// Whether a block of the configuration demands a login. A WebSocket port that has a login for one of its protocols demands
// one for the others, too, even if they have none.
bool requires_configured_login(const Options& options, WayIn way);
// Whether a client has to say who it is before anything else.
bool requires_login(const Options& options, WayIn way);
// The user for clients without credentials; empty: there is none. A further listener inherits none. That of the `mqtt` block
// applies only on the MQTT port; Settings::no_auth_user() adds the exception that depends on the user itself. A leaf node on
// a WebSocket port has none that the port's other clients lack.
std::string_view no_auth_user_of(const Options& options, WayIn way);
// True if `name` is kGlobalUser, or the no_auth_user of any block or of an entry of Options::listeners.
bool is_default_user(const Options& options, std::string_view name);
const TlsOptions& tls_of(const Options& options, WayIn way);
// True if the certificate of a client names its user.
bool maps_certificates(const Options& options, WayIn way);
// The listener's `mqtt_login` for an MQTT client; null for all other ways.
const MqttLogin* mqtt_login_of(const Options& options, WayIn way);
// The `name` of the listener's `mqtt_login`; `off` for other connection types.
MqttLogin::Name mqtt_name_of(const Options& options, WayIn way);
inline bool is_from_certificate(MqttLogin::Name name) {
  return name == MqttLogin::Name::common_name || name == MqttLogin::Name::subject;
}
// True if such names are unrelated to Authorization::users, and get their permissions from the MqttLogin.
inline bool has_own_users(MqttLogin::Name name) {
  return name == MqttLogin::Name::unchecked || is_from_certificate(name);
}
// Whether any listener of `options` takes the names of MQTT clients from their certificates.
bool takes_names_from_certificates(const Options& options);

}  // namespace pipit
