// In place of this folder where the build leaves MQTT out. A configuration with an `mqtt` block is refused before.
#include "server/mqtt/mqtt.h"

namespace pipit::mqtt {

std::shared_ptr<Service> open_service(Broker&, int) { return nullptr; }
Figures figures(const Service&) { return {}; }
void serve(Ingress&, Service&) {}

}  // namespace pipit::mqtt
