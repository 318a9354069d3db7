// The `metadata` keys for job queues (docs/JOBS.md) and MQTT. A request with an invalid value is rejected.
// In a stored or restored configuration, such a key is ignored. Pure functions; any thread.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/config/consumer_config.h"
#include "jetstream/config/stream_config.h"
#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

inline constexpr std::string_view kNakDelaysKey = "pipit.nak_delays";
inline constexpr std::string_view kParallelKeysKey = "pipit.parallel_keys";
inline constexpr std::string_view kDeadLettersKey = "pipit.dead_letters_of";
inline constexpr std::string_view kMqttDeliverKey = "pipit.mqtt_deliver";

// Returns the delay in nanoseconds after a plain NAK, for each delivery. The last delay repeats.
// Empty: there is no delay.
std::vector<int64_t> nak_delays_of(const ConsumerRules& config);

// The ascending, 1-based positions of the subject tokens that form the key. Empty: the key is the
// whole subject.
using KeyTokens = std::vector<uint32_t>;
// Returns nullopt if the consumer does not order its jobs by key.
std::optional<KeyTokens> key_tokens_of(const ConsumerRules& config);

// Returns the origins whose dead letters the stream receives, as "STREAM" or "STREAM.CONSUMER".
// Empty: it is not a dead-letter stream.
std::vector<std::string> letter_origins_of(const StreamConfig& config);
// True if MQTT sessions get the messages that the stream mirrors, sources or schedules.
bool delivers_to_mqtt(const StreamConfig& config);
// True for the streams of MQTT and of outboxes, which neither send nor receive dead letters.
bool is_servers_own(const StreamConfig& config);

inline constexpr std::string_view kMqttAckKey = "pipit.mqtt_ack";
// True if the acknowledgement of an MQTT client's publish waits for that of the stream.
bool acks_for_mqtt(const StreamConfig& config);

// Returns an error that names the invalid key, if there is one.
std::optional<ApiError> check_job_keys(const StreamConfig& config);
std::optional<ApiError> check_job_keys(const ConsumerRules& config);

// Describes an ignored "pipit." key and the reason, for the log. Empty if there is none.
std::string find_ignored_key(const ConsumerRules& config);
std::string find_ignored_key(const StreamConfig& config);

}  // namespace pipit::js
