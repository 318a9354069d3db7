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

// Returns what is wrong with the body, for JsErr::invalid_json, or an empty string.
std::string read_consumer_request(std::string_view body, bool strict, ConsumerConfigRequest& out);

// The object as it is stored, or as responses show it if `server` is given.
void write_consumer_config(proto::JsonWriter& json, const ConsumerConfig& config,
                           const ServerIdentity* server = nullptr);

// A consumer's definition in the store.
struct StoredConsumer {
  proto::Timestamp created;
  ConsumerConfig config;
  // Of a work queue: from this sequence on, a job that the consumer has passed was acknowledged. 0: that is not known.
  uint64_t proven_from = 0;
};
std::string write_stored_consumer(const StoredConsumer& consumer);
// Nothing if `text` is no such definition. Members that a later version added are ignored.
std::optional<StoredConsumer> read_stored_consumer(std::string_view text);

}  // namespace pipit::js
