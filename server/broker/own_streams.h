// How to recognise the streams that parts of the server keep for themselves. An outbox has js::kOutboxKey, and a
// front's copy js::kOriginCreatedKey.
#pragma once
#include <string_view>

namespace pipit {

inline constexpr std::string_view kMqttStreamPrefix = "$MQTT_";
// The bucket in which front-end servers share their bans.
inline constexpr std::string_view kBanStream = "KV_PIPIT_BANS";

}  // namespace pipit
