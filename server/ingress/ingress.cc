#include "server/ingress/ingress.h"

#include <algorithm>
#include <string>

#include "protocol/limits.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/config/config.h"
#include "server/ingress/handshake.h"
#include "server/ingress/untrusted_page.h"
#include "transport/http/head.h"

namespace pipit {

void Ingress::serve(Protocol protocol, OpenEndpoint open_endpoint) {
  protocols_[static_cast<size_t>(protocol)] = std::move(open_endpoint);
}

RemoteEndpoint& Ingress::open(Reactor& reactor, Protocol protocol, Accepted accepted) {
  PIPIT_ASSERT(serves(protocol));
  return protocols_[static_cast<size_t>(protocol)](reactor, std::move(accepted));
}

Handshake& Ingress::add_handshake(Reactor& reactor, std::unique_ptr<net::ByteStream> stream,
                                  WayIn way, std::unique_ptr<PeerInfo> peer) {
  reactor.awake();
  auto made = std::make_unique<Handshake>(reactor, reactor.take_slot(), *this, way,
                                          std::move(stream), std::move(peer));
  Handshake& handshake = *made;
  reactor.add(std::move(made));
  return handshake;
}

void Ingress::accept(Reactor& reactor, std::unique_ptr<net::ByteStream> stream, WayIn way) {
  add_handshake(reactor, std::move(stream), way, nullptr).start();
}

void Ingress::accept_websocket(Reactor& reactor, std::unique_ptr<net::ByteStream> stream, WayIn way,
                               const net::WsHandshakeRules& rules, std::unique_ptr<PeerInfo> peer) {
  add_handshake(reactor, std::move(stream), way, std::move(peer)).start_websocket(rules);
}

net::TlsStream* Ingress::add_tls(Reactor& reactor, WayIn way,
                                 std::unique_ptr<net::ByteStream>& stream, bool allow_plain,
                                 net::TlsStream::Events events) {
  if (listeners_ == nullptr) return nullptr;
  return listeners_->add_tls(way, stream, tls_scratch_, reactor.mailbox(), allow_plain,
                             std::move(events));
}

std::unique_ptr<net::ByteStream> Ingress::add_websocket(Reactor& reactor,
                                                        std::unique_ptr<net::ByteStream> below,
                                                        const net::WsHandshakeRules& rules,
                                                        net::WsStream::OnOpen on_open) {
  const Settings& now = reactor.settings();
  follow_max_payload(now);
  count_memory(reactor);
  return std::make_unique<net::WsStream>(
      std::move(below),
      net::WsStream::Settings{.rules = &rules,
                              .scratch = &ws_scratch_,
                              .max_message = &ws_max_message_,
                              .untrusted_max = connect_line_limit(now.options)},
      std::move(on_open));
}

void Ingress::follow_origins(const Options& options) {
  if (allowed_origins_ == options.websocket.allowed_origins) return;
  allowed_origins_ = options.websocket.allowed_origins;
  for (auto& each : ws_rules_) each.second.allowed_origins = origins_of(allowed_origins_);
}

// A reload changes only the origins, and whether HTTP requests are accepted.
const net::WsHandshakeRules& Ingress::websocket_rules(const Options& options, WayIn way,
                                                      bool proxied) {
  follow_origins(options);
  const auto [found, is_new] = ws_rules_.try_emplace({way.listener, proxied});
  net::WsHandshakeRules& rules = found->second;
  const WebsocketOptions& websocket = options.websocket;
  rules.http_api = serves(Protocol::http) &&
                   (websocket.http_api || websocket.healthz || !websocket.files.empty());
  if (!is_new) return rules;
  rules.same_origin = websocket.same_origin;
  rules.tls = tls_of(options, way).enabled();
  rules.compression = websocket.compression;
  rules.headers = websocket.headers;
  rules.proxied = proxied;
  rules.mqtt = serves(Protocol::mqtt) && passes_websockets(options, Protocol::mqtt);
  rules.leafnodes = serves(Protocol::leaf) && passes_websockets(options, Protocol::leaf);
  rules.kept_headers = options.login_headers;
  rules.kept_cookies = {websocket.jwt_cookie, websocket.user_cookie, websocket.pass_cookie,
                        websocket.token_cookie};
  std::erase(rules.kept_cookies, "");
  rules.allowed_origins = origins_of(allowed_origins_);
  return rules;
}

// The current max_payload also limits the decompressed size of a message.
void Ingress::follow_max_payload(const Settings& now) {
  const int64_t max = now.options.max_payload;
  ws_max_message_ = to_size(max < 0 ? proto::kMaxSize : max);
}

void Ingress::count_memory(Reactor& reactor) {
  ClientMemory& memory = reactor.memory().clients();
  memory.count_tls(tls_scratch_.streams(), handshakes_);
  memory.count_request_heads(ws_scratch_.head_bytes());
  if (!reactor.memory().has_limit()) return;
  const Broker& broker = reactor.broker();
  const uint64_t room = broker.memory.request_heads()->room() / broker.reactors.size();
  // The limit always has room for two request heads of the maximum size.
  ws_scratch_.limit_heads(to_size(
      std::clamp<uint64_t>(ws_scratch_.head_bytes() + room, 2 * net::kMaxHttpHead, INT32_MAX)));
}

void Ingress::end_turn(const Settings& now) {
  follow_max_payload(now);
  ws_scratch_.forget_shared();
}

}  // namespace pipit
