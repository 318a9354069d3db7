// The keys of `metadata` for job queues (docs/JOBS.md). A request with a bad value is refused. A stored or restored
// configuration may have one all the same: then the key has no effect. Pure functions; any thread.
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

// The nanoseconds that a plain NAK of each delivery waits; the last one repeats. Empty: it does not wait.
std::vector<int64_t> nak_delays_of(const ConsumerRules& config);

// The rising positions, from 1, of the tokens of a subject that are its key; none: the whole subject.
using KeyTokens = std::vector<uint32_t>;
// Nothing: the consumer does not order its jobs by keys.
std::optional<KeyTokens> key_tokens_of(const ConsumerRules& config);

// Whose dead letters a stream receives: "STREAM" or "STREAM.CONSUMER". Empty: it is no receiver.
std::vector<std::string> letter_origins_of(const StreamConfig& config);
// True for the streams of MQTT and of outboxes, which neither send nor receive dead letters.
bool is_servers_own(const StreamConfig& config);

// The refusal of a request, which names the key.
std::optional<ApiError> check_job_keys(const StreamConfig& config);
std::optional<ApiError> check_job_keys(const ConsumerRules& config);

// For the log: a key that begins with "pipit." and has no effect, and why. Empty: there is none.
std::string find_ignored_key(const ConsumerRules& config);
std::string find_ignored_key(const StreamConfig& config);

}  // namespace pipit::js
