#include "server/config/repeated_keys.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "server/config/config_digest.h"

namespace pipit {
namespace {

void find_repeated_keys(const ConfigValue& value, bool is_root, size_t limit,
                        std::vector<std::string>& notices) {
  for (const ConfigValue& item : value.items) find_repeated_keys(item, false, limit, notices);
  std::unordered_map<std::string_view, const ConfigEntry*> latest;
  for (const ConfigEntry& entry : value.entries) {
    if (notices.size() >= limit) return;
    const ConfigEntry* const earlier = std::exchange(latest[entry.key], &entry);
    // warn_of_repeated_blocks() reports these, with advice.
    const bool is_listener =
        is_root && (entry.key == "mqtt" || entry.key == "websocket" || entry.key == "ws");
    const bool adds_provider = proto::lowered(entry.key) == "openid";
    if (earlier != nullptr && !is_listener && !adds_provider && !earlier->used_as_variable &&
        digest_of(earlier->value) != digest_of(entry.value))
      notices.push_back(replacement_notice(*earlier, entry));
    find_repeated_keys(entry.value, false, limit, notices);
  }
}

}  // namespace

void ScalarSettings::add(const Setting& setting, std::vector<std::string>& notices) {
  const auto same = std::ranges::find_if(all_, [&setting](const Setting& each) {
    return each.name == setting.name || (each.field != nullptr && each.field == setting.field);
  });
  if (same == all_.end()) return all_.push_back(setting);
  const ConfigEntry& earlier = *std::exchange(*same, setting).entry;
  if (digest_of(earlier.value) != digest_of(setting.entry->value))
    notices.push_back(replacement_notice(earlier, *setting.entry));
}

std::string replacement_notice(const ConfigEntry& earlier, const ConfigEntry& later) {
  return later.value.at.error(proto::quoted(later.key) + " replaces the earlier " +
                              proto::quoted(earlier.key) + " at " + earlier.value.at.text() +
                              ", which has no effect");
}

void report_repeated_keys(const ConfigValue& root, std::vector<std::string>& notices) {
  constexpr size_t kMaxRepeatedKeys = 20;
  find_repeated_keys(root, true, notices.size() + kMaxRepeatedKeys, notices);
}

}  // namespace pipit
