#include "server/config/login_keys_reader.h"

#include <algorithm>

#include "protocol/quote.h"
#include "server/accounts/users.h"

namespace pipit {

void LoginKeysReader::connection_types(const ConfigValue& v, std::vector<std::string>& out) {
  strings(v, out);
  if (v.type == Type::array && v.items.empty())
    error(v.at, "an empty list would allow every connection type; name one, or remove the key");
  for (std::string& name : out) {
    std::ranges::transform(name, name.begin(), [](char c) {
      return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
    });
    if (!is_connection_type(name))
      error(v.at,
            proto::quoted(name) +
                " is not a connection type; the types are STANDARD, WEBSOCKET, MQTT, MQTT_WS, "
                "LEAFNODE, LEAFNODE_WS and IN_PROCESS");
  }
}

}  // namespace pipit
