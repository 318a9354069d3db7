#include "server/config/repeated_keys.h"

#include <cstddef>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "protocol/quote.h"
#include "server/config/config_digest.h"

namespace pipit {
namespace {

void find_repeated_keys(const ConfigValue& value, size_t limit, std::vector<std::string>& notices) {
  for (const ConfigValue& item : value.items) find_repeated_keys(item, limit, notices);
  std::unordered_map<std::string_view, const ConfigEntry*> latest;
  for (const ConfigEntry& entry : value.entries) {
    if (notices.size() >= limit) return;
    const ConfigEntry* const earlier = std::exchange(latest[entry.key], &entry);
    if (earlier != nullptr && !earlier->used_as_variable &&
        digest_of(earlier->value) != digest_of(entry.value))
      notices.push_back(replacement_notice(*earlier, entry));
    find_repeated_keys(entry.value, limit, notices);
  }
}

}  // namespace

std::string replacement_notice(const ConfigEntry& earlier, const ConfigEntry& later) {
  return later.value.at.error(proto::quoted(later.key) + " replaces the earlier " +
                              proto::quoted(earlier.key) + " at " + earlier.value.at.text() +
                              ", which has no effect");
}

void report_repeated_keys(const ConfigValue& root, std::vector<std::string>& notices) {
  constexpr size_t kMaxRepeatedKeys = 20;
  find_repeated_keys(root, notices.size() + kMaxRepeatedKeys, notices);
}

}  // namespace pipit
