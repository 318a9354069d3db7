#include "server/mqtt/mqtt.h"

#include <utility>

#include "server/broker/broker.h"
#include "server/config/config_listeners.h"
#include "server/mqtt/mqtt_connection.h"
#include "server/mqtt/service.h"

namespace pipit::mqtt {

std::shared_ptr<Service> open_service(Broker& broker, int port) {
  if (!serves(broker.options, ListenerOptions::Protocol::mqtt)) return nullptr;
  return std::make_shared<Service>(broker, port);
}

Figures figures(const Service& service) { return service.figures(); }

void serve(Ingress& ingress, Service& service) {
  ingress.serve(Protocol::mqtt, [&service](Reactor& reactor, Accepted accepted) -> RemoteEndpoint& {
    accepted.cid |= kStoresOwnMessages;
    return RemoteEndpoint::open<MqttConnection>(reactor, std::move(accepted), service);
  });
}

}  // namespace pipit::mqtt
