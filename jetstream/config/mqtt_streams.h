// The streams in which MQTT stores an account's sessions and messages. The server creates them, so they are exempt from the
// limits for the account's own streams: max_streams and max_bytes_required. Their bytes and the sessions' queues do count.
#pragma once
#include <algorithm>
#include <iterator>

#include "jetstream/config/stream_config.h"
#include "protocol/mqtt/own_streams.h"

namespace pipit::js {

// A client may restore such a stream, so its configuration decides, not its creator. It must store nothing but what the
// server's own would, or a client could escape the limits by the name.
inline bool is_mqtt_stream(const StreamConfig& config) {
  const auto* const own = std::ranges::find(mqtt::kOwnStreams, config.name, &mqtt::OwnStream::name);
  return own != std::end(mqtt::kOwnStreams) && config.subjects.size() == 1 &&
         config.subjects.front() == own->subjects && config.storage != StorageKind::memory &&
         config.sources.empty() && !config.subject_transform &&
         (own->by_interest ? config.retention == Retention::interest
                           : config.max_msgs_per_subject == 1);
}

}  // namespace pipit::js
