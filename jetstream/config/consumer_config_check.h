// Checks a consumer's config, on create and on update: nats-server 2.15's rules, texts
// and order of checks (the first fault is the one that is reported), its defaults, and the refusal
// of silent adjustments in pedantic mode.
//
// Pure functions. What they need to know of the stream, of its other consumers and of limits is
// handed in. Runs on the worker of the API.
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
  AccountLimits account;  // of the account that the stream belongs to
  ConsumerServerLimits server;
  bool pedantic = false;
};

// Fills in the defaults, then checks all that needs no other consumer.
std::optional<ApiError> check_consumer(const ConsumerContext& context, ConsumerConfig& config);
// The same for a consumer that exists already: limits apply only to new ones.
std::optional<ApiError> check_stored_consumer(const StreamConfig& stream, ConsumerConfig& config);

// How many consumers that are counted a stream may have; 0: any number.
int64_t max_consumers(const ConsumerContext& context);

// May a consumer become `now`? The text of a refusal is for JsErr::consumer_create.
// `is_heard`: somebody listens to the deliver subject that it has.
std::optional<ApiError> check_consumer_update(const ConsumerConfig& old, const ConsumerConfig& now,
                                              bool is_heard);

// Is `config` what the consumer `old` is? What the server itself keeps in the metadata does not
// count.
bool same_consumer(const ConsumerConfig& old, ConsumerConfig config);

// May a priority group be called that?
bool is_priority_group(std::string_view name);

// Subjects that mean something to a server which receives them, so that nobody may have messages
// delivered there.
bool is_reserved_destination(std::string_view subject);

}  // namespace pipit::js
