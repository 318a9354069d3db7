#include "server/parts/jetstream/import/store_secrets.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string_view>

#include "protocol/ascii.h"
#include "server/config/config_parser.h"
#include "server/config/config_value.h"

namespace pipit {
namespace {

constexpr std::array<std::string_view, 6> kSecretNames = {
    "key", "ek", "encryption_key", "prev_key", "prev_ek", "prev_encryption_key"};

}  // namespace

Result<std::vector<std::string>> store_secrets(const std::string& nats_config) {
  std::vector<std::string> secrets;
  const char* const given = std::getenv(kSecretVariable);
  if (given != nullptr && *given != '\0') secrets.emplace_back(given);
  if (nats_config.empty()) return secrets;
  std::vector<std::string> errors, notices;
  ConfigFiles files;
  ConfigValue root;
  if (!ConfigParser(files, errors, notices).parse_file(nats_config, root))
    return Error{Errc::invalid_config, 0, "import", errors.front()};
  for (const ConfigEntry& block : root.entries) {
    if (proto::lowered(block.key) != "jetstream") continue;
    for (const ConfigEntry& entry : block.value.entries)
      if (std::find(kSecretNames.begin(), kSecretNames.end(), proto::lowered(entry.key)) !=
              kSecretNames.end() &&
          !entry.value.text.empty())
        secrets.push_back(entry.value.text);
  }
  return secrets;
}

}  // namespace pipit
