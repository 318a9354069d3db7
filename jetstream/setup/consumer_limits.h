// Whether the consumers of a stream allow new `consumer_limits`. Any thread.
#pragma once
#include <optional>

#include "jetstream/config/stream_config.h"
#include "jetstream/setup/stream_setup.h"
#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

// The error names the consumers of `old` that exceed `limits`.
std::optional<ApiError> check_consumer_limits(const StreamSetup& old, const ConsumerLimits& limits);

}  // namespace pipit::js
