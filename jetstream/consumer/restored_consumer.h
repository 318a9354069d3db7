// A consumer from a backup or an import, with its delivery state.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "jetstream/consumer/delivery_state.h"
#include "jetstream/consumer/message_search.h"
#include "jetstream/setup/consumer_setup.h"

namespace pipit::js {

struct RestoredConsumer {
  ConsumerRef consumer;
  DeliveryState state;
  uint64_t lasts_through = 0;                    // as in StoredConsumer
  std::optional<ConsumerStart> first_pass = {};  // its rest; set once the messages are committed
};
using RestoredConsumers = std::vector<RestoredConsumer>;

}  // namespace pipit::js
