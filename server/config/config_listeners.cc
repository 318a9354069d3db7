#include "server/config/config_listeners.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "pipit/options.h"
#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "server/address/host_port.h"
#include "server/config/config.h"
#include "server/config/config_mqtt_login.h"
#include "server/config/config_origins.h"
#include "server/config/config_reader.h"
#include "server/config/config_tls.h"
#include "server/config/config_value.h"
#include "transport/platform/unix_socket_file.h"

namespace pipit {
namespace {

// In the order of ListenerOptions::Protocol.
constexpr std::array<std::string_view, 4> kListenerProtocols = {"nats", "websocket", "mqtt",
                                                                "leaf"};
constexpr const char* kNeedsProtocol = "a listener needs a protocol: nats, websocket, mqtt or leaf";
constexpr const char* kNeedsOctalMode =
    "the mode of a Unix socket is an octal number from \"0001\" to \"0777\", such as \"0660\"";
constexpr uint32_t kAllPermissions = 0777;

class ListenersReader : private ConfigReader {
 public:
  ListenersReader(ConfigOrigins& origins, ConfigFaults& faults) : ConfigReader(origins, faults) {}

  void list(const ConfigValue& v) {
    if (!expect(v, Type::array)) return;
    std::vector<ListenerOptions>& out = origins_.options.listeners;
    out.assign(v.items.size(), {});
    note(&out, v.at);
    for (size_t i = 0; i < out.size(); ++i)
      if (expect(v.items[i], Type::map)) entry(v.items[i], out[i]);
  }

  void address_family(const ConfigValue& v, AddressFamily& out) {
    constexpr std::array<std::string_view, 3> kFamilies = {"any", "ipv4", "ipv6"};
    const auto* const found = std::ranges::find(kFamilies, proto::lowered(v.text));
    if (found == kFamilies.end()) return error(v.at, "address_family must be any, ipv4 or ipv6");
    set(out, static_cast<AddressFamily>(found - kFamilies.begin()), v.at);
  }

 private:
  void entry(const ConfigValue& v, ListenerOptions& out) {
    const ConfigValue *named = nullptr, *tls = nullptr;
    walk(v,
         {{"protocol", [&named](const ConfigValue& value) { named = &value; }},
          {"listen", listen(out.host, out.port)},
          {"address_family",
           [this, &out](const ConfigValue& value) { address_family(value, out.address_family); }},
          {"unix", text(out.unix_path)},
          {"mode", [this, &out](const ConfigValue& value) { mode(value, out.mode); }},
          {"tls", [&tls](const ConfigValue& value) { tls = &value; }},
          {"sender_header", boolean(out.sender_header)},
          {"mqtt_login",
           [this, &out](const ConfigValue& value) {
             read_mqtt_login(value, out.mqtt_login, origins_, faults_);
           }},
          {"no_auth_user", text(out.no_auth_user)}},
         {}, "listeners");
    if (named == nullptr) return error(v.at, kNeedsProtocol);
    protocol(*named, out.protocol);
    const bool begins_with_info = out.protocol == ListenerOptions::Protocol::nats ||
                                  out.protocol == ListenerOptions::Protocol::leaf;
    if (tls != nullptr) read_tls(*tls, begins_with_info, out.tls, origins_, faults_);
  }

  void protocol(const ConfigValue& v, ListenerOptions::Protocol& out) {
    if (!expect(v, Type::string)) return;
    const auto* const found = std::ranges::find(kListenerProtocols, proto::lowered(v.text));
    if (found == kListenerProtocols.end())
      return error(v.at, "unknown protocol " + proto::quoted(v.text) + "; " + kNeedsProtocol);
    set(out, static_cast<ListenerOptions::Protocol>(found - kListenerProtocols.begin()), v.at);
  }

  // Without quotes the parser reads 0660 as a decimal number, so this reads the digits again.
  void mode(const ConfigValue& v, uint32_t& out) {
    const char* const end = v.text.data() + v.text.size();
    uint32_t bits = 0;
    const auto [stop, status] = std::from_chars(v.text.data(), end, bits, 8);
    if (status != std::errc() || stop != end || bits == 0) return error(v.at, kNeedsOctalMode);
    set(out, bits, v.at);
  }
};

void validate_listener(const Options& options, const ListenerOptions& listener,
                       ConfigFaults& faults) {
  const auto fail = [&](const auto& field, std::string_view text) {
    faults.errors.push_back(
        error_at(position_of(options, field, listener.protocol, options.listeners), text));
  };
  const std::string& path = listener.unix_path;
  if (static_cast<size_t>(listener.protocol) >= kListenerProtocols.size())
    fail(listener.protocol, kNeedsProtocol);
  if (listener.port == 0 && path.empty())
    fail(listener.port, "a listener needs a port (`listen`) or the path of a socket (`unix`)");
  if (listener.port != 0 && !path.empty())
    fail(path, "a listener has a port (`listen`) or the path of a socket (`unix`), not both");
  if (listener.port < -1 || listener.port > UINT16_MAX)
    fail(listener.port, "the port of a listener must be between -1 and 65535");
  if (const size_t most = net::UnixSocketFile::max_path_size(); path.size() > most)
    fail(path, "the path of a Unix socket may have at most " + std::to_string(most) +
                   " bytes, this one has " + std::to_string(path.size()));
  if (path.find('\0') != std::string::npos)
    fail(path, "the path of a Unix socket cannot contain a zero byte");
  if (listener.mode != 0 && path.empty())
    fail(listener.mode, "only a listener with `unix` has a `mode`");
  if (listener.address_family != AddressFamily::any && !path.empty())
    fail(path, "a listener with `unix` has no `address_family`");
  if (listener.mode > kAllPermissions) fail(listener.mode, kNeedsOctalMode);
}

// Finds addresses that are written alike. Binding finds those that overlap in other ways.
void validate_distinct_addresses(const Options& options, ConfigFaults& faults) {
  std::map<std::string, const ConfigPosition*> used;
  const auto usual = [&](const std::string& host, const int& port) {
    if (port > 0) used.emplace(join_host_port(bound_host(host), port), position_of(options, port));
  };
  if (!options.dont_listen) usual(options.host, options.port);
  usual(options.websocket.host, options.websocket.port);
  usual(options.mqtt.host, options.mqtt.port);
  usual(options.leafnodes.host, options.leafnodes.port);
  usual(options.monitor_host(), options.monitor_port());
  for (const ListenerOptions& listener : options.listeners) {
    if (listener.port <= 0 && listener.unix_path.empty()) continue;
    const std::string address = listener.unix_path.empty()
                                    ? join_host_port(bound_host(listener.host), listener.port)
                                    : proto::quoted(listener.unix_path);
    const ConfigPosition* const at = position_of(options, listener.unix_path, listener.port);
    if (const auto [first, is_new] = used.emplace(address, at); !is_new)
      faults.errors.push_back(
          contradiction(at, first->second, "two listeners have the address " + address));
  }
}

}  // namespace

bool serves(const Options& options, ListenerOptions::Protocol protocol) {
  using enum ListenerOptions::Protocol;
  const bool usual_port = protocol == nats        ? !options.dont_listen
                          : protocol == websocket ? options.websocket.enabled()
                          : protocol == mqtt      ? options.mqtt.enabled()
                                                  : options.leafnodes.port != 0;
  return usual_port ||
         std::ranges::count(options.listeners, protocol, &ListenerOptions::protocol) > 0;
}

std::string_view protocol_name(ListenerOptions::Protocol protocol) {
  return kListenerProtocols[static_cast<size_t>(protocol)];
}

void read_listeners(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults) {
  ListenersReader(origins, faults).list(v);
}

void read_address_family(const ConfigValue& v, AddressFamily& out, ConfigOrigins& origins,
                         ConfigFaults& faults) {
  ListenersReader(origins, faults).address_family(v, out);
}

void warn_of_repeated_blocks(const ConfigValue& root, ConfigFaults& faults) {
  std::map<std::string, ConfigPosition> latest;
  for (const ConfigEntry& entry : root.entries) {
    std::string key = proto::lowered(entry.key);
    if (key == "ws") key = "websocket";
    if (key != "websocket" && key != "mqtt") continue;
    if (const auto earlier = latest.find(key); earlier != latest.end())
      faults.notices.push_back(entry.value.at.error("this " + key + " block overrides the one at " +
                                                    earlier->second.text() +
                                                    "; for a further port use `listeners`"));
    latest[key] = entry.value.at;
  }
}

void validate_listeners(const Options& options, ConfigFaults& faults) {
  if (options.listeners.size() > kMaxListeners) {
    faults.errors.push_back(place_of(options, options.listeners) + "there are at most " +
                            std::to_string(kMaxListeners) + " listeners");
    return;
  }
  for (const ListenerOptions& listener : options.listeners)
    validate_listener(options, listener, faults);
  validate_distinct_addresses(options, faults);
}

}  // namespace pipit
