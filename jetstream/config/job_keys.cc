#include "jetstream/config/job_keys.h"

#include <algorithm>
#include <charconv>
#include <span>
#include <system_error>

#include "jetstream/config/stream_config_check.h"
#include "protocol/ascii.h"
#include "protocol/go_duration.h"
#include "protocol/quote.h"

namespace pipit::js {
namespace {

using Metadata = decltype(ConsumerRules::metadata);

constexpr std::string_view kOwnPrefix = "pipit.";
constexpr std::string_view kConsumerKeys[] = {kNakDelaysKey, kParallelKeysKey};
constexpr std::string_view kStreamKeys[] = {kDeadLettersKey, kOutboxKey, kMqttAckKey,
                                            kMqttDeliverKey};
// A front-end server sets these keys in its copies of the hub's streams.
constexpr std::string_view kCopyPrefixes[] = {"pipit.origin.", "pipit.copy."};
constexpr std::string_view kMqttPrefix = "$MQTT_";
constexpr std::string_view kNeedsExplicitAcks = "it needs ack_policy explicit";

std::string excerpt(std::string_view text) { return proto::quoted(text.substr(0, 80)); }

std::string about(std::string_view key, const std::string& fault) {
  return fault.empty() ? fault : "metadata " + std::string(key) + ": " + fault;
}

// Splits the value of `key` at its commas. Like the functions below, it returns an error text,
// which is empty on success.
std::string read_items(const Metadata& metadata, std::string_view key, size_t most,
                       size_t item_bytes, std::vector<std::string_view>& items) {
  const auto found = metadata.find(key);
  if (found == metadata.end()) return {};
  std::string_view rest = found->second;
  if (rest.size() > most * item_bytes)
    return "it is longer than " + std::to_string(most * item_bytes) + " bytes";
  for (;;) {
    if (items.size() == most) return "it has more than " + std::to_string(most) + " entries";
    const size_t comma = rest.find(',');
    items.push_back(proto::trimmed(rest.substr(0, comma)));
    if (comma == rest.npos) return {};
    rest.remove_prefix(comma + 1);
  }
}

std::string read_delays(const ConsumerRules& config, std::vector<int64_t>& delays) {
  constexpr int64_t kLongestNs = 24 * 3600 * proto::kSecondNs;
  std::vector<std::string_view> items;
  if (std::string fault = read_items(config.metadata, kNakDelaysKey, 32, 32, items);
      !fault.empty() || items.empty())
    return fault;
  if (config.ack_policy != AckPolicy::explicitly) return std::string(kNeedsExplicitAcks);
  for (const std::string_view item : items) {
    const auto delay_ns = proto::parse_go_duration(item);
    if (!delay_ns || *delay_ns < 0 || *delay_ns > kLongestNs)
      return excerpt(item) + " is not a duration from 0 to 24h, such as \"10s\"";
    delays.push_back(*delay_ns);
  }
  return {};
}

std::string read_tokens(const ConsumerRules& config, std::optional<KeyTokens>& tokens) {
  std::vector<std::string_view> items;
  if (std::string fault = read_items(config.metadata, kParallelKeysKey, 16, 16, items);
      !fault.empty() || items.empty())
    return fault;
  if (config.ack_policy != AckPolicy::explicitly) return std::string(kNeedsExplicitAcks);
  if (config.deliver_policy == DeliverPolicy::last_per_subject)
    return "it does not work with deliver_policy last_per_subject";
  tokens.emplace();
  if (items.size() == 1 && items.front() == "subject") return {};
  for (const std::string_view item : items) {
    uint32_t position = 0;
    const auto [end, status] = std::from_chars(item.data(), item.data() + item.size(), position);
    if (status != std::errc() || end != item.data() + item.size() ||
        position <= (tokens->empty() ? 0 : tokens->back()))
      return excerpt(item) +
             " is not valid: use \"subject\", or ascending token positions from 1, such as "
             "\"2,3\"";
    tokens->push_back(position);
  }
  return {};
}

std::string read_origins(const StreamConfig& config, std::vector<std::string_view>& items) {
  if (std::string fault =
          read_items(config.metadata, kDeadLettersKey, 64, 2 * kNameBytesMax + 8, items);
      !fault.empty() || items.empty())
    return fault;
  if (config.mirror) return "a mirror cannot receive dead letters";
  if (config.allow_msg_counter) return "a counter stream cannot receive dead letters";
  if (config.retention == Retention::interest)
    return "a stream with interest retention cannot receive dead letters";
  if (is_servers_own(config)) return "an MQTT or outbox stream cannot receive dead letters";
  const auto is_name = [](std::string_view name) {
    return is_valid_asset_name(name) && name.size() <= kNameBytesMax;
  };
  for (const std::string_view item : items) {
    const size_t dot = item.find('.');
    if (!is_name(item.substr(0, dot)) || (dot != item.npos && !is_name(item.substr(dot + 1))))
      return excerpt(item) + " is neither STREAM nor STREAM.CONSUMER";
    if (item.starts_with(kMqttPrefix)) return excerpt(item) + " belongs to MQTT";
  }
  return {};
}

std::string read_switch(const Metadata& metadata, std::string_view key, bool& is_on) {
  const auto found = metadata.find(key);
  is_on = found != metadata.end() && found->second == "true";
  if (found == metadata.end() || is_on || found->second == "false") return {};
  return excerpt(found->second) + R"( is neither "true" nor "false")";
}

std::string read_mqtt_ack(const StreamConfig& config, bool& is_on) {
  std::string fault = read_switch(config.metadata, kMqttAckKey, is_on);
  if (!is_on) return fault;
  if (config.no_ack) return "it does not work with no_ack";
  return is_servers_own(config) ? "it does not apply to an MQTT or outbox stream" : "";
}

std::string read_mqtt_deliver(const StreamConfig& config, bool& is_on) {
  std::string fault = read_switch(config.metadata, kMqttDeliverKey, is_on);
  if (!is_on) return fault;
  if (config.storage == StorageKind::memory)
    return "it needs file storage, because a memory stream copies its origin again at each start";
  if (config.retention == Retention::interest)
    return "interest retention would delete messages before they are queued";
  return {};
}

std::string find_bad_value(const StreamConfig& config) {
  bool is_on = false;
  if (const std::string fault = read_mqtt_ack(config, is_on); !fault.empty())
    return about(kMqttAckKey, fault);
  if (const std::string fault = read_mqtt_deliver(config, is_on); !fault.empty())
    return about(kMqttDeliverKey, fault);
  std::vector<std::string_view> items;
  return about(kDeadLettersKey, read_origins(config, items));
}

std::string find_bad_value(const ConsumerRules& config) {
  std::vector<int64_t> delays;
  std::optional<KeyTokens> tokens;
  const std::string fault = about(kNakDelaysKey, read_delays(config, delays));
  return fault.empty() ? about(kParallelKeysKey, read_tokens(config, tokens)) : fault;
}

// The nearest known key is the one that shares most pairs of adjacent letters.
std::string find_unknown_key(const Metadata& metadata, std::span<const std::string_view> known) {
  for (auto at = metadata.lower_bound(kOwnPrefix);
       at != metadata.end() && at->first.starts_with(kOwnPrefix); ++at) {
    const std::string_view key = at->first;
    if (std::ranges::find(known, key) != known.end() ||
        std::ranges::any_of(kCopyPrefixes, [key](auto prefix) { return key.starts_with(prefix); }))
      continue;
    const auto shared_pairs = [key](std::string_view other) {
      size_t count = 0;
      for (size_t i = kOwnPrefix.size(); i + 1 < other.size(); ++i)
        count += key.find(other.substr(i, 2), kOwnPrefix.size()) != key.npos;
      return count;
    };
    return "metadata " + excerpt(key) + ": the key is unknown; the closest one is " +
           std::string(*std::ranges::max_element(known, {}, shared_pairs));
  }
  return {};
}

}  // namespace

std::vector<int64_t> nak_delays_of(const ConsumerRules& config) {
  std::vector<int64_t> delays;
  if (!read_delays(config, delays).empty()) delays.clear();
  return delays;
}

std::optional<KeyTokens> key_tokens_of(const ConsumerRules& config) {
  std::optional<KeyTokens> tokens;
  if (!read_tokens(config, tokens).empty()) tokens.reset();
  return tokens;
}

std::vector<std::string> letter_origins_of(const StreamConfig& config) {
  std::vector<std::string_view> items;
  if (!read_origins(config, items).empty()) return {};
  return {items.begin(), items.end()};
}

bool delivers_to_mqtt(const StreamConfig& config) {
  bool is_on = false;
  return read_mqtt_deliver(config, is_on).empty() && is_on;
}

bool is_servers_own(const StreamConfig& config) {
  return config.name.starts_with(kMqttPrefix) || config.metadata.contains(kOutboxKey);
}

bool acks_for_mqtt(const StreamConfig& config) {
  const auto found = config.metadata.find(kMqttAckKey);
  return !config.no_ack && !config.subjects.empty() && !is_servers_own(config) &&
         (found == config.metadata.end() || found->second != "false");
}

std::optional<ApiError> check_job_keys(const StreamConfig& config) {
  const std::string fault = find_bad_value(config);
  if (fault.empty()) return {};
  return api_error(JsErr::stream_invalid_config, fault);
}

std::optional<ApiError> check_job_keys(const ConsumerRules& config) {
  const std::string fault = find_bad_value(config);
  if (fault.empty()) return {};
  return api_error(JsErr::consumer_create, fault);
}

std::string find_ignored_key(const ConsumerRules& config) {
  const std::string fault = find_bad_value(config);
  return fault.empty() ? find_unknown_key(config.metadata, kConsumerKeys) : fault;
}

std::string find_ignored_key(const StreamConfig& config) {
  const std::string fault = find_bad_value(config);
  return fault.empty() ? find_unknown_key(config.metadata, kStreamKeys) : fault;
}

}  // namespace pipit::js
