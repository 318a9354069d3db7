// HTTP for clients that do not speak NATS, on the port for WebSockets: `http_api: true`.
#pragma once
#include <functional>
#include <memory>

#include "transport/byte_stream.h"
#include "transport/ws_handshake.h"

namespace pipit {
class Connection;
class Reactor;
}  // namespace pipit

namespace pipit::http_api {

class EventTexts;
class LingeringClose;
class LoginTokens;
class StreamPolls;

// What the clients of a reactor share.
struct Shared {
  std::shared_ptr<LoginTokens> tokens;  // the same for all reactors of a server
  std::shared_ptr<EventTexts> texts;
  std::shared_ptr<LingeringClose> lingering_close;
  std::shared_ptr<StreamPolls> polls;
};

// Returns the WebSocket on `below` for a new connection.
using BeginWebsocket = std::function<std::unique_ptr<net::ByteStream>(
    Connection& connection, std::unique_ptr<net::ByteStream> below)>;

// [the reactor] `connection` has accepted a request of HTTP, `request`. It stays the client's end in the broker: a
// Session translates. In place of Connection::upgraded(). `rules` outlive the connection. `begin_websocket`: for a
// later request of the same connection that asks for one.
void serve(Reactor& reactor, Connection& connection, const net::WsUpgrade& request,
           const net::WsHandshakeRules& rules, const Shared& shared,
           BeginWebsocket begin_websocket);
// [the reactor] Closes the sockets of refused clients that are still sending. `shared` may be empty.
void close_rest(const Shared& shared);
// For one more reactor; `other`: of another one of the server, if there is one.
Shared make_shared_state(const Shared& other);

}  // namespace pipit::http_api
