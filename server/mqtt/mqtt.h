// What the rest of the server uses of MQTT. Without the build option `mqtt`, mqtt_absent.cc takes the place of it all.
#pragma once
#include <functional>
#include <memory>
#include <string_view>

#include "server/broker/stats.h"
#include "transport/tls_stream.h"

namespace pipit {
struct Broker;
class Endpoint;
class Reactor;
}  // namespace pipit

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
Figures figures(const Broker& broker);

// Makes the stream of a new client. Null: nothing comes of it. `proxied`: as net::ProxyStream::OnKnown.
using MakeStream = std::function<std::unique_ptr<net::ByteStream>(
    net::TlsStream::Events, std::function<void(std::string_view fault)> proxied)>;
// [the reactor] A new connection of an MQTT client. `may_be_proxy`: `proxied` will be called.
void adopt(Reactor& reactor, Wire wire, bool may_be_proxy, const MakeStream& make);
// [the reactor] The same by WebSocket: `former` has its details, and has given its stream away.
void take_over(Reactor& reactor, Endpoint& former, std::unique_ptr<net::ByteStream> stream);

}  // namespace pipit::mqtt
