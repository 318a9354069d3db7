#include "server/parts/mqtt/device.h"

#include <algorithm>
#include <atomic>

#include "protocol/mqtt/writer.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/parts/mqtt/service.h"

namespace pipit::mqtt {

JsApiClient& Device::api() const { return mqtt_account_->api(endpoint_.reactor()); }

// A long queue of large messages must not make a slow consumer of the client. Under `memory_limit`, all clients may come
// back at once, each to a long queue.
size_t bytes_ahead_on(Reactor& reactor) {
  const Broker& broker = reactor.broker();
  const auto clients = static_cast<uint64_t>(
      std::max<int64_t>(broker.connections.load(std::memory_order_relaxed), 1));
  const auto most = static_cast<uint64_t>(reactor.settings().options.max_pending / 8);
  return sizes::kMqttSentAhead.within(broker.memory.limit(), to_size(most), clients);
}

bool Device::gets_copy_per_id() const {
  return version_ == Version::v5 &&
         endpoint_.reactor().settings().options.mqtt.copy_per_subscription_id;
}

void Device::acknowledge(proto::mqtt::Packet type, uint16_t packet_id, Reason reason) {
  send_packet(acknowledgement(type, version_, packet_id, reason));
}

void Device::log_refusal(std::string_view what, LogLevel level) {
  if (refusals_logged_ == kRefusalsLogged) return;
  ++refusals_logged_;
  endpoint_.say(level, what);
}

}  // namespace pipit::mqtt
