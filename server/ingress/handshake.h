// Handshake: everything between a new socket and its protocol: the PROXY header, TLS, the upgrade to a WebSocket, and their
// deadlines. It yields a stream and a PeerInfo, and has the Ingress make the endpoint.
//
// NATS and leaf nodes send INFO before TLS begins, and a PROXY header may never come. Then the endpoint is made early, and
// the handshake goes on beside it and reports to it.
//
// It is an endpoint only so that its reactor owns it, ends it at a shutdown, and destroys it outside of callbacks.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "server/broker/internal_endpoint.h"
#include "server/broker/peer_info.h"
#include "server/ingress/address_slot.h"
#include "transport/byte_stream.h"
#include "transport/tls/tls_stream.h"
#include "transport/websocket/ws_handshake.h"

namespace pipit {

class Ingress;
class RemoteEndpoint;

// True if `tls` pins no certificates, or the one with this net::TlsPeer::pin.
bool is_pinned(const TlsOptions& tls, std::string_view pin);

class Handshake final : public InternalEndpoint, private net::StreamHandler {
 public:
  // `peer` may be null.
  Handshake(Reactor& reactor, uint32_t slot, Ingress& ingress, WayIn way,
            std::unique_ptr<net::ByteStream> stream, std::unique_ptr<PeerInfo> peer);
  ~Handshake() override;

  // Call one of these after the reactor has added it. The second skips the PROXY header and TLS; `rules` outlive the
  // reactor.
  void start();
  void start_websocket(const net::WsHandshakeRules& rules);

  // Attaches an endpoint that was created before the handshake ended.
  void attach(RemoteEndpoint* client) { client_ = client; }
  // True if the client has begun TLS, or has to.
  bool tls_due() const { return tls_ != nullptr && (tls_->begun() || !allows_plain_); }
  bool awaits_proxy_header() const { return awaits_proxy_header_; }
  bool send_before_tls(std::string_view text);
  void fail_tls(std::string_view why);
  // Detaches from the endpoint. The reactor destroys the handshake at the end of the turn.
  void end();

  // Endpoint
  Delivered deliver(const router::SubRef&, const proto::Message&, const net::SlabRef&,
                    uint64_t) override {
    return Delivered::no;
  }
  bool send_lame_duck() override;
  void on_settings(const Settings& before) override;

 private:
  // StreamHandler. No bytes come before the endpoint is made.
  std::span<std::byte> on_alloc() override { return {}; }
  void on_read(size_t) override {}
  void on_writable() override {}
  void on_end(int sys_errno, uint16_t code, std::string_view why) override;
  bool admits(const net::WsUpgrade& request) override;
  bool admits_page(const net::HttpHead& head) override;

  // Endpoint
  void on_close() override;

  void add_tls();
  bool refuse_flood();
  void on_proxy_header(std::string_view error);
  void on_tls_hello();
  void on_tls_open(const net::TlsPeer* tls_peer);
  void on_upgrade(const net::WsUpgrade& request);
  void on_deadline();
  void open_endpoint(const net::WsUpgrade* request = nullptr);
  void fail(proto::CloseReason reason);
  PeerInfo& info();
  void log(LogLevel level, std::string_view text) const;
  void arm(int64_t delay_ns);
  bool speaks_before_tls() const;

  Ingress& ingress_;
  WayIn client_way_;
  const uint64_t client_cid_;
  int64_t device_since_ns_ = -1;  // when the TLS of an MQTT port began; negative: there is none
  // These three are moved into the endpoint.
  std::unique_ptr<net::ByteStream> stream_;
  std::unique_ptr<PeerInfo> peer_;
  AddressSlot address_;
  RemoteEndpoint* client_ = nullptr;  // the endpoint, while the handshake goes on beside it
  net::TlsStream* tls_ = nullptr;     // until TLS is open, or the client goes on without it
  const net::WsHandshakeRules* rules_ = nullptr;
  MemberTimer<Handshake> deadline_{*this, &Handshake::on_deadline};
  bool awaits_proxy_header_ = false;
  bool allows_plain_ = false;
};

}  // namespace pipit
