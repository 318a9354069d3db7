#include "server/config/config_advice.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <numeric>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "protocol/ascii.h"
#include "server/config/config_value.h"

namespace pipit {
namespace {

struct KeyAdvice {
  std::string_view block;  // where the mistake is made; "*": anywhere
  std::string_view keys;   // separated by spaces
  std::string_view advice;
};

// The first matching row applies.
constexpr auto kUnknownKeys = std::to_array<KeyAdvice>({
    {"listeners", "port host", R"(write listen: "HOST:PORT")"},
    {"users", "account", "list the user in `accounts { NAME { users: [...] } }`"},
    {"users", "publish subscribe pub sub", "it belongs in `permissions` of the user"},
    {"permissions", "allow deny", "it belongs in `publish` or `subscribe`"},
    {"permissions", "read write readwrite topic", "write `subscribe` or `publish`"},
    {"users of mqtt_login", "password pass", "users with a password belong in `authorization`"},
    {"leafnodes", "url urls credentials", "it belongs in an entry of `remotes: [ { ... } ]`"},
    {"mqtt", "users", "it belongs in `authorization` at the top level"},
    {"websocket", "users", "it belongs in `authorization` at the top level"},
    {"websocket authorization", "users", "it belongs in `authorization` at the top level"},
    {"jetstream", "dir path data_dir storage_dir", "write `store_dir`"},
    {"jetstream", "max_memory", "write `max_memory_store`"},
    {"", "files single_page_app http_api healthz no_tls allowed_origins same_origin",
     "it belongs in the block `websocket`"},
    {"", "streams buckets domain max_file_store max_file max_memory_store max_mem sync_interval",
     "it belongs in the block `jetstream`"},
    {"", "users user username password pass token openid auth_callout default_permissions",
     "it belongs in the block `authorization`"},
    {"",
     "copy_per_subscription_id filter_subscriptions max_queued_messages mqtt_login "
     "wait_for_keep_alive",
     "it belongs in the block `mqtt`"},
    {"", "remotes", "it belongs in the block `leafnodes`"},
    {"", "log_level loglevel", "for more output write `debug: true` or `trace: true`"},
    {"", "name", "write `server_name`"},
    {"*", "cert_file key_file ca_file verify verify_and_map", "it belongs in a block `tls`"},
    {"*", "allow_anonymous password_file acl_file persistence persistence_location",
     "that is an option of Mosquitto: `pipit import mosquitto.conf` translates its configuration"},
});

constexpr auto kUnsupportedKeys = std::to_array<KeyAdvice>({
    {"*", "routes gateway",
     "Pipit is a single server: connect it to a cluster as a leaf node (`leafnodes`)"},
    {"*", "key ek encryption_key prev_key prev_ek prev_encryption_key cipher tpm",
     "encrypt the disk instead; `pipit import` reads an encrypted store of nats-server"},
    {"*", "cert_store cert_match cert_match_by ca_certs_match cert_match_skip_invalid",
     "name PEM files by cert_file, key_file and ca_file"},
});

std::string advice_in(std::span<const KeyAdvice> rows, std::string_view block,
                      std::string_view key) {
  const std::string word = " " + proto::lowered(key) + " ";
  for (const KeyAdvice& row : rows)
    if ((row.block == "*" || row.block == block) &&
        (" " + std::string(row.keys) + " ").find(word) != std::string::npos)
      return "; " + std::string(row.advice);
  return {};
}

// The number of characters to insert, delete or replace.
size_t edit_distance(std::string_view from, std::string_view to) {
  std::vector<size_t> row(to.size() + 1);
  std::iota(row.begin(), row.end(), size_t{0});
  for (const char c : from) {
    size_t diagonal = row[0]++;
    for (size_t i = 1; i < row.size(); ++i) {
      const size_t replaced = diagonal + (c == to[i - 1] ? 0 : 1);
      diagonal = std::exchange(row[i], std::min({replaced, row[i] + 1, row[i - 1] + 1}));
    }
  }
  return row.back();
}

}  // namespace

std::string spelling_advice(std::string_view word, std::span<const std::string_view> known,
                            std::string_view prefix) {
  constexpr size_t kLongestWord = 64;
  if (word.size() > kLongestWord) return {};
  const std::string lower = proto::lowered(word);
  std::string_view best;
  size_t least = std::min<size_t>(word.size() / 3, 3) + 1;
  for (const std::string_view each : known) {
    const size_t distance = std::ranges::is_permutation(lower, each)
                                ? std::min<size_t>(edit_distance(lower, each), 1)
                                : edit_distance(lower, each);
    if (distance >= least) continue;
    best = each;
    least = distance;
  }
  if (best.empty()) return {};
  return "; did you mean " + std::string(prefix) + std::string(best) + "?";
}

std::string unknown_key_advice(std::string_view key, std::string_view block,
                               std::span<const std::string_view> known) {
  const std::string advice = advice_in(kUnknownKeys, block, key);
  return advice.empty() ? spelling_advice(key, known) : advice;
}

std::string unsupported_key_advice(std::string_view key) {
  const std::string advice = advice_in(kUnsupportedKeys, {}, key);
  return advice.empty() ? "; remove it, or see \"Not supported\" in MIGRATING.md" : advice;
}

std::string type_advice(const ConfigValue& found, ConfigValue::Type expected) {
  using enum ConfigValue::Type;
  if (found.type == string && !found.text.empty()) {
    ConfigValue bare = found;
    if (bare.take_type_of_word() && bare.type == expected) return "; write it without quotes";
  }
  if (expected == string && found.type != array && found.type != map) return "; put it in quotes";
  if (expected == boolean) return "; write true or false";
  if (expected == array) return "; write a list: [ ... ]";
  if (expected == map) return "; write a block: { key: value }";
  return {};
}

std::string duration_advice(std::string_view text) {
  uint16_t count = 0;
  const auto [end, status] = std::from_chars(text.data(), text.data() + text.size(), count);
  std::string_view unit = proto::trimmed(text.substr(static_cast<size_t>(end - text.data())));
  if (unit.size() > 1 && unit.ends_with('s')) unit.remove_suffix(1);
  for (const auto& [name, hours] :
       {std::pair("day", 24U), std::pair("week", 168U), std::pair("year", 8760U)})
    if (status == std::errc() && !unit.empty() && std::string_view(name).starts_with(unit))
      return "; the longest unit is the hour: write \"" + std::to_string(count * hours) + "h\"";
  return R"(; write a number and ms, s, m or h, such as "90s" or "1h30m")";
}

}  // namespace pipit
