// ConsumerConfig in JSON: read from requests and from the store, written in responses, byte for
// byte as nats-server 2.15 does. Any thread.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/config/consumer_config.h"
#include "jetstream/config/stream_config_json.h"
#include "protocol/json_writer.h"

namespace pipit::js {

enum class ConsumerAction : uint8_t { create_or_update, update, create };

// The body of every request that creates a consumer.
struct ConsumerConfigRequest {
  std::string stream_name;
  ConsumerConfig config;
  ConsumerAction action = ConsumerAction::create_or_update;
  bool pedantic = false;
};

// Returns the error text for JsErr::invalid_json, or an empty string on success.
std::string read_consumer_request(std::string_view body, bool strict, ConsumerConfigRequest& out);

// Writes the stored form of the configuration, or the form for responses if `server` is given.
void write_consumer_config(proto::JsonWriter& json, const ConsumerConfig& config,
                           const ServerIdentity* server = nullptr);

// A consumer's definition in the store.
struct StoredConsumer {
  proto::Timestamp created;
  ConsumerConfig config;
  // In a work queue, each job from this sequence on that the consumer has passed was acknowledged.
  // In an interest stream, delivery continues here at the earliest after an update of the filters. 0: unknown.
  uint64_t proven_from = 0;
  // With last_per_subject, up to this sequence only the last message of each subject is delivered. 0: that pass has ended.
  uint64_t lasts_through = 0;
};
std::string write_stored_consumer(const StoredConsumer& consumer);
// Returns nullopt if `text` is not a valid definition. Ignores members that a later version added.
std::optional<StoredConsumer> read_stored_consumer(std::string_view text);

}  // namespace pipit::js
