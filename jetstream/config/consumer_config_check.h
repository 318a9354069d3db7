// Validates a consumer's configuration on creation and update. It has the rules, defaults, error
// texts and order of checks of nats-server 2.15, and reports the first error. Pedantic mode rejects
// values that would be adjusted silently.
//
// These are pure functions: the caller supplies the stream's configuration and the limits. They run
// on the API worker.
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>

#include "jetstream/config/consumer_config.h"
#include "jetstream/config/settings.h"
#include "jetstream/config/stream_config.h"
#include "jetstream/config/stream_config_check.h"
#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

struct ConsumerContext {
  const StreamConfig& stream;
  AccountLimits account;  // the limits of the stream's account
  ConsumerServerLimits server;
  bool pedantic = false;
};

// Fills in the defaults, then runs all checks that do not depend on other consumers.
std::optional<ApiError> check_consumer(const ConsumerContext& context, ConsumerConfig& config);
// Like check_consumer(), for an existing consumer. Limits apply only to new consumers.
std::optional<ApiError> check_stored_consumer(const StreamConfig& stream, ConsumerConfig& config);

// Returns the maximum number of counted consumers of the stream; 0: no limit.
int64_t max_consumers(const ConsumerContext& context);

// Checks an update from `old` to `now`. An error's text is for JsErr::consumer_create. `is_heard`:
// the current deliver subject has a subscriber.
std::optional<ApiError> check_consumer_update(const ConsumerConfig& old, const ConsumerConfig& now,
                                              bool is_heard);

// True if the configurations are equal, ignoring the metadata that the server adds.
bool same_consumer(const ConsumerConfig& old, ConsumerConfig config);

// True if `name` is a valid name for a priority group.
bool is_priority_group(std::string_view name);

// True for subjects that a receiving server would interpret. Clients may not request deliveries to
// them.
bool is_reserved_destination(std::string_view subject);

}  // namespace pipit::js
