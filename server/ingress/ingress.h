// Ingress: turns the new streams of one reactor into endpoints. It starts a Handshake for each, and keeps what their
// streams share: buffers, and the rules for WebSockets.
//
// Used on the thread of its reactor, which it has to outlive.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/accounts/way_in.h"
#include "server/broker/reactor.h"
#include "server/ingress/listener.h"
#include "server/ingress/remote_endpoint.h"
#include "transport/byte_stream.h"
#include "transport/tls/tls_stream.h"
#include "transport/websocket/ws_handshake.h"
#include "transport/websocket/ws_stream.h"

namespace pipit {

class Ingress {
 public:
  // Makes the endpoint of a protocol, usually by RemoteEndpoint::open().
  using OpenEndpoint = std::function<RemoteEndpoint&(Reactor&, Accepted)>;

  // `listeners` have the certificates, and outlive this. Null: no stream gets TLS.
  explicit Ingress(const Listeners* listeners = nullptr) : listeners_(listeners) {}

  // Call it before the reactor runs, for each protocol that the options let in.
  void serve(Protocol protocol, OpenEndpoint open_endpoint);
  // The WebSocket port refuses requests for other protocols.
  bool serves(Protocol protocol) const {
    return protocols_[static_cast<size_t>(protocol)] != nullptr;
  }
  // Requires: serves(protocol).
  RemoteEndpoint& open(Reactor& reactor, Protocol protocol, Accepted accepted);

  // Takes a stream on which nothing was read yet.
  void accept(Reactor& reactor, std::unique_ptr<net::ByteStream> stream, WayIn way);
  // Takes a stream that is past the PROXY header and TLS, and begins with a request for a WebSocket. `rules` outlive the
  // reactor. `peer` may be null.
  void accept_websocket(Reactor& reactor, std::unique_ptr<net::ByteStream> stream, WayIn way,
                        const net::WsHandshakeRules& rules, std::unique_ptr<PeerInfo> peer);

  // Puts `allowed_origins` into the rules that this has handed out. Call it before they judge a request after a reload.
  void follow_origins(const Options& options);
  // Call it after each turn of the reactor.
  void end_turn(const Settings& now);
  // Reports the memory of TLS and of incomplete request heads to the reactor.
  void count_memory(Reactor& reactor);
  size_t handshakes() const { return handshakes_; }  // in progress
  net::TlsScratch& tls_scratch() { return tls_scratch_; }
  const net::WsScratch& websocket_scratch() const { return ws_scratch_; }

 private:
  friend class Handshake;

  Handshake& add_handshake(Reactor& reactor, std::unique_ptr<net::ByteStream> stream, WayIn way,
                           std::unique_ptr<PeerInfo> peer);
  // As Listeners::add_tls().
  net::TlsStream* add_tls(Reactor& reactor, WayIn way, std::unique_ptr<net::ByteStream>& stream,
                          bool allow_plain, net::TlsStream::Events events);
  std::unique_ptr<net::ByteStream> add_websocket(Reactor& reactor,
                                                 std::unique_ptr<net::ByteStream> below,
                                                 const net::WsHandshakeRules& rules,
                                                 net::WsStream::OnOpen on_open);
  // `proxied`: see net::WsHandshakeRules.
  const net::WsHandshakeRules& websocket_rules(const Options& options, WayIn way, bool proxied);
  void follow_max_payload(const Settings& now);

  const Listeners* const listeners_;
  std::array<OpenEndpoint, static_cast<size_t>(Protocol::internal)> protocols_;
  std::map<std::pair<uint16_t, bool>, net::WsHandshakeRules>
      ws_rules_;                              // by listener and `proxied`
  std::vector<std::string> allowed_origins_;  // that all of ws_rules_ have
  net::WsScratch ws_scratch_;
  net::TlsScratch tls_scratch_;
  size_t ws_max_message_ = 0;
  size_t handshakes_ = 0;
};

}  // namespace pipit
