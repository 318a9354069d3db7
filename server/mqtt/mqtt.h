// What the rest of the server uses of MQTT. Without the build option `mqtt`, mqtt_absent.cc takes the place of it all.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/ingress/ingress.h"

namespace pipit::mqtt {

class Service;

// `port`: of the listener, as bound. Null: the options want no MQTT.
std::shared_ptr<Service> open_service(Broker& broker, int port);
// [not a reactor that runs] Puts the stored sessions of an account into effect. True: `done` is called on the first reactor
// when the attempt is over. An account without any waits for its first client, so that its streams can be restored.
bool load_sessions(Service& service, const Account& account, std::function<void()> done);

// For monitoring: the sums over all accounts.
struct Figures {
  int port = 0;
  uint64_t connected = 0, absent = 0;  // sessions
  uint64_t retained = 0, retained_bytes = 0;
  uint64_t dropped = 0;  // messages of absent clients that had too many
};
// [any thread]
Figures figures(const Service& service);

// What the reply subjects of MQTT's own requests to JetStream begin with, in nats-server too.
inline constexpr std::string_view kInboxPrefix = "$MQTT.";
// Whether a consumer is the queue of a session, by its name.
bool is_queue(std::string_view stream, std::string_view consumer);

struct SessionClient {
  std::string id;  // empty: it is not known
  bool is_absent = false;
};
// [not a reactor: it looks at each session of the account] The client of each of `queues`.
std::vector<SessionClient> clients_of_queues(const Service& service, std::string_view account,
                                             const std::vector<std::string_view>& queues);

struct AbsentSession {
  std::string_view account;  // which outlives this
  std::string client_id;
  int64_t since_ns = 0;  // by the reactors' clock; not before the start of the server
  size_t subscriptions = 0;
  std::string first_filter;  // of these
};
// [any thread] Up to `most` sessions that are `wanted`, the longest absent first. `wanted` is called with a lock held.
std::vector<AbsentSession> absent_sessions(
    const Service& service, size_t most,
    const std::function<bool(std::string_view account, std::string_view client_id)>& wanted);

// Has `ingress` make the endpoints of MQTT clients. `service` outlives its reactor.
void serve(Ingress& ingress, Service& service);

}  // namespace pipit::mqtt
