#include "server/ingress/remote_endpoint.h"

#include "server/ingress/handshake.h"

namespace pipit {

RemoteEndpoint::RemoteEndpoint(Reactor& reactor, uint32_t slot, Accepted&& accepted)
    : Endpoint(reactor, slot, accepted.cid, accepted.way),
      stream_(std::move(accepted.stream)),
      admission_(*this, std::move(accepted.address)),
      handshake_(accepted.handshake) {
  if (handshake_ != nullptr) handshake_->attach(this);
  if (accepted.peer != nullptr) {
    edit_details().tls_first = way_.transport == Transport::tcp &&
                               rules_of(way_).server_speaks_first &&
                               !accepted.peer->tls_version.empty();
    edit_details().peer_info = std::move(accepted.peer);
  }
}

// Only an abandoned reactor destroys an endpoint whose handshake goes on.
RemoteEndpoint::~RemoteEndpoint() {
  if (handshake_ != nullptr) handshake_->attach(nullptr);
}

void RemoteEndpoint::start() {
  stream_->start(this);
  if (!closing_) admission_.open();
}

bool RemoteEndpoint::close_as_surplus() {
  if (is_client()) reject(proto::CloseReason::max_connections, proto::err::kMaxConnections);
  return is_client();
}

bool RemoteEndpoint::awaits_tls() const { return handshake_ != nullptr && handshake_->tls_due(); }

bool RemoteEndpoint::awaits_proxy_header() const {
  return handshake_ != nullptr && handshake_->awaits_proxy_header();
}

bool RemoteEndpoint::send_before_tls(std::string_view text) {
  return handshake_ != nullptr && handshake_->send_before_tls(text);
}

bool RemoteEndpoint::end_during_tls(std::string_view why) {
  if (!awaits_tls()) return false;
  handshake_->fail_tls(why);
  return true;
}

void RemoteEndpoint::stop_admission() {
  admission_.stop();
  if (handshake_ != nullptr) handshake_->end();
}

}  // namespace pipit
