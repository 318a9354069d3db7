#include "server/mqtt/device.h"

#include "protocol/mqtt/writer.h"
#include "server/mqtt/service.h"

namespace pipit::mqtt {

JsApiClient& Device::api() const { return mqtt_account_->api(endpoint_.reactor()); }

void Device::acknowledge(proto::mqtt::Packet type, uint16_t packet_id, Reason reason) {
  send_packet(acknowledgement(type, version_, packet_id, reason));
}

void Device::log_refusal(std::string_view what, LogLevel level) {
  if (refusals_logged_ == kRefusalsLogged) return;
  ++refusals_logged_;
  endpoint_.say(level, what);
}

}  // namespace pipit::mqtt
