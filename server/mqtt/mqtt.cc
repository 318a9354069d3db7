#include "server/mqtt/mqtt.h"

#include <algorithm>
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

bool load_sessions(Service& service, const Account& account, std::function<void()> done) {
  return service.load_sessions(account, std::move(done));
}

Figures figures(const Service& service) { return service.figures(); }

bool is_queue(std::string_view stream, std::string_view consumer) {
  return stream == kQueueStream && Queues::is_name(consumer);
}

std::vector<SessionClient> clients_of_queues(const Service& service, std::string_view account,
                                             const std::vector<std::string_view>& queues) {
  std::vector<SessionClient> found(queues.size());
  for (MqttAccount* const realm : service.realms()) {
    if (realm->account().name != account) continue;
    const auto clients = realm->sessions().clients();
    for (size_t i = 0; i < queues.size(); ++i)
      if (const auto client = clients.find(Queues::hash_in(queues[i])); client != clients.end())
        found[i] = {client->second.id, client->second.is_absent};
  }
  return found;
}

std::vector<AbsentSession> absent_sessions(
    const Service& service, size_t most,
    const std::function<bool(std::string_view account, std::string_view client_id)>& wanted) {
  std::vector<AbsentSession> found;
  if (most == 0) return found;
  for (MqttAccount* const realm : service.realms())
    realm->sessions().for_each_absent([&](const Session& session, int64_t since_ns) {
      if (found.size() == most && since_ns >= found.back().since_ns) return;
      if (!wanted(realm->account().name, session.client_id)) return;
      const auto& all = session.subscriptions;
      found.insert(std::ranges::upper_bound(found, since_ns, {}, &AbsentSession::since_ns),
                   {realm->account().name, session.client_id, since_ns, all.size(),
                    all.empty() ? std::string() : all.begin()->filter});
      if (found.size() > most) found.pop_back();
    });
  return found;
}

void serve(Ingress& ingress, Service& service) {
  ingress.serve(Protocol::mqtt, [&service](Reactor& reactor, Accepted accepted) -> RemoteEndpoint& {
    accepted.cid |= kStoresOwnMessages;
    return RemoteEndpoint::open<MqttConnection>(reactor, std::move(accepted), service);
  });
}

}  // namespace pipit::mqtt
