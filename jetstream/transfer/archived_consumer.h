// A consumer in the backup format of nats-server 2.15: its configuration and delivery state in one
// JSON object. Pure.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "jetstream/consumer/delivery_state.h"
#include "jetstream/setup/consumer_setup.h"

namespace pipit::js {

struct ArchivedConsumer {
  ConsumerConfig config;   // its name is always set
  int64_t created_ns = 0;  // 0: not known
  DeliveryState::Values state;
  uint64_t lasts_through = 0;  // as in StoredConsumer; nats-server ignores it
};

std::string write_archived_consumer(const ArchivedConsumer& consumer);
// `name` comes from the archive entry. Returns Errc::invalid_argument if the text is not a valid
// consumer.
Result<ArchivedConsumer> read_archived_consumer(std::string_view name, std::string_view text);

}  // namespace pipit::js
