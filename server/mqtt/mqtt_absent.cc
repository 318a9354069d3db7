// In place of this folder where the build leaves MQTT out. A configuration with an `mqtt` block is refused before.
#include "server/mqtt/mqtt.h"

namespace pipit::mqtt {

std::shared_ptr<Service> open_service(Broker&, int) { return nullptr; }
bool load_sessions(Service&, const Account&, std::function<void()>) { return false; }
Figures figures(const Service&) { return {}; }
bool is_queue(std::string_view, std::string_view) { return false; }
std::vector<SessionClient> clients_of_queues(const Service&, std::string_view,
                                             const std::vector<std::string_view>& queues) {
  return std::vector<SessionClient>(queues.size());
}
std::vector<AbsentSession> absent_sessions(
    const Service&, size_t, const std::function<bool(std::string_view, std::string_view)>&) {
  return {};
}
void serve(Ingress&, Service&) {}

}  // namespace pipit::mqtt
