// A consumer from a backup or an import, with its delivery state.
#pragma once
#include <vector>

#include "jetstream/consumer/delivery_state.h"
#include "jetstream/setup/consumer_setup.h"

namespace pipit::js {

struct RestoredConsumer {
  ConsumerRef consumer;
  DeliveryState state;
};
using RestoredConsumers = std::vector<RestoredConsumer>;

}  // namespace pipit::js
