#include "server/config/config_proxies.h"

#include <string>
#include <vector>

#include "protocol/quote.h"
#include "server/config/config_reader.h"
#include "server/crypto/nkey.h"

namespace pipit {
namespace {

class ProxiesReader : private ConfigReader {
 public:
  ProxiesReader(ConfigOrigins& origins, ConfigFaults& faults) : ConfigReader(origins, faults) {}
  void block(const ConfigValue& v, std::vector<std::string>& keys) {
    if (!expect(v, Type::map)) return;
    walk(v, {{"trusted", [&](const ConfigValue& value) { trusted(value, keys); }}}, {}, "proxies");
  }

 private:
  void trusted(const ConfigValue& v, std::vector<std::string>& keys) {
    if (!expect(v, Type::array)) return;
    std::vector<std::string> all;
    for (const ConfigValue& item : v.items) {
      if (!expect(item, Type::map)) continue;
      std::string key;
      const auto take = [&](const ConfigValue& value) {
        if (expect(value, Type::string)) key = value.text;
      };
      walk(item, {{"key", take}, {"public_key", take}}, {}, "proxies");
      all.push_back(std::move(key));
    }
    set(keys, std::move(all), v.at);
  }
};

}  // namespace

void read_proxies(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults) {
  ProxiesReader(origins, faults).block(v, origins.options.proxy_keys);
}

void validate_proxies(const Options& options, ConfigFaults& faults) {
  const auto fault = [&](std::string_view text) {
    faults.errors.push_back(error_at(position_of(options, options.proxy_keys), text));
  };
  for (const std::string& key : options.proxy_keys)
    if (!nkey::parse_public(key))
      fault((key.starts_with('S') ? "a seed" : proto::quoted(key)) +
            " is not a valid public key for a trusted proxy");
}

}  // namespace pipit
