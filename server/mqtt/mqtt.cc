#include "server/mqtt/mqtt.h"

#include "server/broker/broker.h"
#include "server/mqtt/mqtt_connection.h"
#include "server/mqtt/service.h"

namespace pipit::mqtt {

std::shared_ptr<Service> open_service(Broker& broker, int port) {
  return broker.options.mqtt.enabled() ? std::make_shared<Service>(broker, port) : nullptr;
}

Figures figures(const Broker& broker) {
  return broker.mqtt == nullptr ? Figures() : broker.mqtt->figures();
}

void adopt(Reactor& reactor, Wire wire, bool may_be_proxy, const MakeStream& make) {
  MqttConnection::adopt(reactor, wire, [&](MqttConnection& device) {
    if (may_be_proxy) device.await_proxy();
    return make({[] {}, [&device](const net::TlsPeer* peer) { device.tls_open(peer); }},
                [&device](std::string_view fault) { device.know_proxied(fault); });
  });
}

void take_over(Reactor& reactor, Endpoint& former, std::unique_ptr<net::ByteStream> stream) {
  MqttConnection::adopt(reactor, Wire::mqtt_websocket, [&](MqttConnection& device) {
    device.know(former);
    return std::move(stream);
  });
}

}  // namespace pipit::mqtt
