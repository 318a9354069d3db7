// The streams in which MQTT stores an account's sessions and messages. The server creates them, so they are exempt from the
// limits for the account's own streams: max_streams and max_bytes_required. Their bytes and the sessions' queues do count.
#pragma once
#include <algorithm>
#include <string>
#include <string_view>

#include "jetstream/config/stream_config.h"
#include "protocol/mqtt/queue_name.h"

namespace pipit::js {

inline constexpr std::string_view kMqttStreams[] = {mqtt::kSessionStream, mqtt::kRetainedStream,
                                                    mqtt::kReceivedStream, mqtt::kQueueStream};

// A client may restore such a stream, so its configuration decides, not its creator.
inline bool is_mqtt_stream(const StreamConfig& config) {
  const auto is_of_mqtt = [](const std::string& subject) { return subject.starts_with("$MQTT."); };
  return std::ranges::count(kMqttStreams, config.name) > 0 && !config.subjects.empty() &&
         std::ranges::all_of(config.subjects, is_of_mqtt);
}

}  // namespace pipit::js
