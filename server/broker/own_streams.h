// How to recognise the streams that parts of the server keep for themselves. An outbox has js::kOutboxKey.
#pragma once
#include <string_view>

namespace pipit {

inline constexpr std::string_view kMqttStreamPrefix = "$MQTT_";
// The bucket in which fronts share their bans.
inline constexpr std::string_view kBanStream = "KV_PIPIT_BANS";
// In the metadata of a front's copy of a stream.
inline constexpr const char* kOriginCreatedKey = "pipit.origin.created";

}  // namespace pipit
