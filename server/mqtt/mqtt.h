// What the rest of the server uses of MQTT. Without the build option `mqtt`, mqtt_absent.cc takes the place of it all.
#pragma once
#include <cstdint>
#include <memory>

#include "server/ingress/ingress.h"

namespace pipit::mqtt {

class Service;

// `port`: of the listener, as bound. Null: the options want no MQTT.
std::shared_ptr<Service> open_service(Broker& broker, int port);

// For monitoring: the sums over all accounts.
struct Figures {
  int port = 0;
  uint64_t connected = 0, absent = 0;  // sessions
  uint64_t retained = 0, retained_bytes = 0;
  uint64_t dropped = 0;  // messages of absent clients that had too many
};
// [any thread]
Figures figures(const Service& service);

// Has `ingress` make the endpoints of MQTT clients. `service` outlives its reactor.
void serve(Ingress& ingress, Service& service);

}  // namespace pipit::mqtt
