// What makes a stream's config valid, on create and on update: nats-server 2.14's rules, texts and
// order of checks (the first fault is the one that is reported), its silent adjustments, and the
// refusal of those in pedantic mode (err_code 10157).
//
// Pure functions. What they need to know of other streams and of limits is handed in. Runs on the
// js-api worker; the work for one config is bounded (kComparisonsMax).
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/config/account_limits.h"
#include "jetstream/config/standing_streams.h"
#include "jetstream/config/stream_config.h"
#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

inline constexpr size_t kNameBytesMax = 255;
inline constexpr size_t kDescriptionBytesMax = 4096;
inline constexpr size_t kSubjectBytesMax = 65'535;  // a host subscribes to no longer one
inline constexpr size_t kMetadataBytesMax = 128 * 1024;
inline constexpr int64_t kReplicasMax = 5;
// Pairs of subjects that one check compares before it refuses the config: about a second.
inline constexpr uint64_t kComparisonsMax = 20'000'000;

struct ServerLimits {
  int64_t max_memory = 0;
  int64_t max_storage = 0;
  int64_t duplicate_window_ns = 0;  // 0: no limit
};

struct CheckContext {
  const StandingStreams& streams;
  AccountLimits account;
  ServerLimits server;
  bool pedantic = false;
  bool exempts_mqtt = true;  // see mqtt_streams.h; false if the server does not serve MQTT
};

// Checks what STREAM.CREATE.<subject_name> asks for and fills in the defaults. `exists`: there is
// a stream of the same config already, which is a success too, and nothing is to be done.
// Sets the metadata's required level.
std::optional<ApiError> check_create(const CheckContext& context, std::string_view subject_name,
                                     StreamConfig& config, bool& exists);

// The same for STREAM.UPDATE.<subject_name> of a stream that may exist or not. Left to the caller:
// consumers that the new consumer_limits would violate.
std::optional<ApiError> check_update(const CheckContext& context, std::string_view subject_name,
                                     StreamConfig& config);

// Rules that need no other request: also for a config that comes from a backup.
std::optional<ApiError> check_config(const CheckContext& context, StreamConfig& config);

// Checks that the limits of the account and the server allow this stream beside the others.
std::optional<ApiError> check_account(const CheckContext& context, const StreamConfig& config);

// Does a subject of `subjects` collide with one of another stream than `except`?
std::optional<ApiError> check_overlap(const StandingStreams& streams,
                                      const std::vector<std::string>& subjects,
                                      std::string_view except);

// May a stream or consumer be called that? Not empty, no blanks, nothing that a subject or a path
// would take apart. (Its length is another matter.)
bool is_valid_asset_name(std::string_view name);

}  // namespace pipit::js
