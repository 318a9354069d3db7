#include "server/ingress/handshake.h"

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>
#include <vector>

#include "protocol/ascii.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/ingress/ingress.h"
#include "server/ingress/refused_origin.h"
#include "server/ingress/remote_endpoint.h"
#include "server/ingress/slow_devices.h"
#include "server/ingress/untrusted_page.h"
#include "transport/proxy_stream.h"

namespace pipit {
namespace {

constexpr int64_t kDefaultUpgradeTimeoutNs = 10 * kNsPerSecond;

}  // namespace

bool is_pinned(const TlsOptions& tls, std::string_view pin) {
  return tls.pinned_certs.empty() ||
         std::ranges::any_of(tls.pinned_certs,
                             [pin](const std::string& one) { return proto::lowered(one) == pin; });
}

Handshake::Handshake(Reactor& reactor, uint32_t slot, Ingress& ingress, WayIn way,
                     std::unique_ptr<net::ByteStream> stream, std::unique_ptr<PeerInfo> peer)
    : InternalEndpoint(reactor, slot, 0),
      ingress_(ingress),
      client_way_(way),
      client_cid_(broker_.next_cid.fetch_add(1, std::memory_order_relaxed)),
      stream_(std::move(stream)),
      peer_(std::move(peer)) {
  ++ingress_.handshakes_;
  if (way.protocol != Protocol::leaf)
    broker_.total_connections.fetch_add(1, std::memory_order_relaxed);
}

Handshake::~Handshake() {
  reactor_.timers().cancel(deadline_);
  if (client_ != nullptr) client_->handshake_ = nullptr;
  --ingress_.handshakes_;
  if (device_since_ns_ >= 0) broker_.device_handshakes.fetch_sub(1, std::memory_order_relaxed);
}

void Handshake::start() {
  const Settings& now = reactor_.settings();
  const std::string host = stream_->peer().host;
  // nats-server takes no header on the port for leaf nodes, so there only trusted_proxies may send one.
  if (now.may_be_proxy(host) && (client_way_.protocol != Protocol::leaf || !now.proxies.empty())) {
    awaits_proxy_header_ = true;
    stream_ = std::make_unique<net::ProxyStream>(
        std::move(stream_), [this](std::string_view error) { on_proxy_header(error); });
  }
  add_tls();
  if (client_way_.transport == Transport::websocket)
    return start_websocket(
        ingress_.websocket_rules(now.options, client_way_, now.proxies.contain(host)));
  if (!awaits_proxy_header_) address_.enter(reactor_, host);
  if (tls_ == nullptr) return open_endpoint();
  if (refuse_flood()) return;
  if (client_way_.protocol == Protocol::mqtt) {
    device_since_ns_ = reactor_.now_ns();
    broker_.device_handshakes.fetch_add(1, std::memory_order_relaxed);
  }
  const TlsOptions& tls = now.tls(client_way_);
  if (!speaks_before_tls() && (allows_plain_ || tls.timeout_ns <= 0))
    arm(std::max(tls.handshake_timeout_ns(), now.auth_timeout_ns(client_way_)));
  else if (speaks_before_tls() && tls.handshake_first == TlsFirst::automatic)
    arm(tls.first_fallback_ns);
  else
    arm(tls.handshake_timeout_ns());
  if (speaks_before_tls() && tls.handshake_first == TlsFirst::never) return open_endpoint();
  stream_->start(this);
}

void Handshake::add_tls() {
  const Settings& now = reactor_.settings();
  if (client_way_ == kNatsTcp)
    allows_plain_ = now.tcp_info.tls_available && !now.tcp_info.tls_required;
  else if (client_way_ == kMqttTcp)
    allows_plain_ = now.options.allow_non_tls;
  tls_ = ingress_.add_tls(
      reactor_, client_way_, stream_, allows_plain_,
      {[this] { on_tls_hello(); }, [this](const net::TlsPeer* peer) { on_tls_open(peer); }});
}

void Handshake::start_websocket(const net::WsHandshakeRules& rules) {
  rules_ = &rules;
  if (!awaits_proxy_header_) address_.enter(reactor_, stream_->peer().host);
  stream_ = ingress_.add_websocket(reactor_, std::move(stream_), rules,
                                   [this](const net::WsUpgrade& request) { on_upgrade(request); });
  if (refuse_flood()) return;
  const int64_t timeout_ns = reactor_.settings().options.websocket.handshake_timeout_ns;
  arm(timeout_ns > 0 ? timeout_ns : kDefaultUpgradeTimeoutNs);
  stream_->start(this);
}

// A handshake is expensive. An address that goes on connecting after it was refused gets none. At the memory limit
// only a few clients get one, and with it the reason for their refusal.
bool Handshake::refuse_flood() {
  constexpr size_t kHandshakesAtLimit = 8;
  ingress_.count_memory(reactor_);
  if (ingress_.handshakes() > kHandshakesAtLimit &&
      !reactor_.memory().clients().admits_handshake()) {
    fail(proto::CloseReason::max_connections);
    return true;
  }
  if (address_.excess(reactor_) <= 1) return false;
  log(LogLevel::warning, address_.count_limit(reactor_, AbuseGuard::Limit::connections));
  fail(proto::CloseReason::address_limit);
  return true;
}

void Handshake::on_proxy_header(std::string_view error) {
  reactor_.awake();
  awaits_proxy_header_ = false;
  if (!error.empty()) {
    log(LogLevel::warning, "Error reading PROXY protocol header: " + std::string(error));
    return fail(proto::CloseReason::protocol_violation);
  }
  if (client_ == nullptr) {
    address_.enter(reactor_, stream_->peer().host);
    refuse_flood();
    return;
  }
  client_->admission().on_address_known();
  if (tls_ == nullptr) end();
}

// ---- TLS.

bool Handshake::speaks_before_tls() const {
  return client_way_.transport == Transport::tcp && rules_of(client_way_).server_speaks_first;
}

bool Handshake::send_before_tls(std::string_view text) {
  if (tls_ != nullptr) tls_->greet(text);
  return tls_ != nullptr;
}

// If the client was allowed to wait or to stay unencrypted, the TLS timeout starts now.
void Handshake::on_tls_hello() {
  reactor_.awake();
  const TlsOptions& tls = reactor_.settings().tls(client_way_);
  // Counted here, so that a probe of the port does not use up the rate.
  AbuseGuard& guard = Logins::of(broker_).abuse;
  if (tls.connection_rate_limit > 0 &&
      !guard.admits_handshake(client_way_, tls.connection_rate_limit, reactor_.now_ns())) {
    if (const uint64_t times = guard.count(AbuseGuard::Limit::handshakes, reactor_.now_ns()))
      broker_.log.line(LogLevel::warning, "Rejected " + std::to_string(times) +
                                              " connections due to TLS rate limiting");
    return fail(proto::CloseReason::tls_handshake_error);
  }
  if (speaks_before_tls() && (allows_plain_ || tls.handshake_first == TlsFirst::automatic))
    arm(tls.handshake_timeout_ns());
}

void Handshake::on_tls_open(const net::TlsPeer* tls_peer) {
  reactor_.awake();
  tls_ = nullptr;
  if (tls_peer != nullptr) {
    PeerInfo& own = info();
    own.tls_version = tls_peer->version;
    own.tls_cipher_suite = tls_peer->cipher_suite;
    own.tls_pin = tls_peer->pin;
    const Settings& now = reactor_.settings();
    // A WebSocket may turn out to carry another protocol.
    if (client_way_.transport == Transport::websocket || now.wants_certificate(client_way_)) {
      own.certificate = tls_peer->certificate;
      own.chain = tls_peer->chain;
    }
    // The TLS library checked the pins that applied when the handshake began; a reload may have
    // changed them.
    if (!is_pinned(now.tls(client_way_), own.tls_pin))
      return fail(proto::CloseReason::tls_handshake_error);
  }
  if (client_way_.transport == Transport::websocket) return;
  if (client_ == nullptr) return open_endpoint();
  Admission& admission = client_->admission();
  if (tls_peer != nullptr && admission.awaits_login()) admission.await_login();
  end();
}

void Handshake::fail_tls(std::string_view why) {
  log(LogLevel::error, "TLS handshake error: " + std::string(why));
  fail(proto::CloseReason::tls_handshake_error);
}

// ---- WebSocket.

void Handshake::on_settings(const Settings& /*before*/) {
  ingress_.follow_origins(reactor_.settings().options);
}

// After an -ERR that they do not know, official clients wait 20 s for more. A refused request ends their attempt at once,
// and they try again later.
bool Handshake::admits(const net::WsUpgrade& request) {
  reactor_.awake();
  client_way_ = client_way_.with(request.http       ? Protocol::http
                                 : request.mqtt     ? Protocol::mqtt
                                 : request.leafnode ? Protocol::leaf
                                                    : Protocol::nats);
  std::string client = address_.enter_forwarded(reactor_, stream_->peer().host, request);
  if (!client.empty()) info().forwarded_for = std::move(client);
  if (request.http) return true;  // it gets an HTTP error later
  const Settings& now = reactor_.settings();
  const bool may_come_unnamed =
      !now.login_required(client_way_) || !now.no_auth_user(client_way_).empty() ||
      (now.options.on_login != nullptr && !now.options.login_headers.empty());
  const bool is_full = address_.excess(reactor_) > 0;
  if (!is_full && (may_come_unnamed || !address_.is_blocked(reactor_))) return true;
  using Limit = AbuseGuard::Limit;
  log(LogLevel::warning,
      address_.count_limit(reactor_, is_full ? Limit::connections : Limit::logins));
  return false;
}

// Without authentication a client need not even send CONNECT, so the upgrade is the only place to refuse it.
bool Handshake::admits_page(const net::HttpHead& head) {
  const Settings& now = reactor_.settings();
  PageTrust page = trust_of(now.options, head, rules_->tls);
  if (!may_try_login(now, client_way_, page, true)) {
    log(LogLevel::error, throttled_refusal(fault_of_page_trust(page), reactor_));
    return false;
  }
  if (!page.is_trusted()) info().page = std::move(page);
  return true;
}

// If the upgrade was rejected, on_end() follows.
void Handshake::on_upgrade(const net::WsUpgrade& request) {
  reactor_.awake();
  if (!request.accepted) {
    std::string reason = request.reason;
    if (request.excess_head_bytes != 0) {
      ingress_.count_memory(reactor_);
      reason = reactor_.broker().memory.request_heads()->refuse(request.excess_head_bytes);
    }
    if (reason.starts_with(kOriginNotAllowed))
      reason = refused_origin_line(reason.substr(kOriginNotAllowed.size()), reactor_);
    if (!reason.empty()) log(LogLevel::error, "websocket handshake error: " + reason);
    return;
  }
  if (!request.headers.empty()) info().headers = request.headers;
  if (peer_ != nullptr && !reactor_.settings().wants_certificate(client_way_)) {
    std::string().swap(peer_->certificate);
    peer_->chain = std::vector<std::string>();
  }
  open_endpoint(&request);
}

// ---- Its end.

void Handshake::open_endpoint(const net::WsUpgrade* request) {
  const bool goes_on = awaits_proxy_header_ || tls_ != nullptr;
  Accepted accepted{client_way_,
                    client_cid_,
                    std::move(stream_),
                    std::move(peer_),
                    std::move(address_),
                    goes_on ? this : nullptr,
                    request,
                    rules_};
  if (!goes_on) end();
  ingress_.open(reactor_, client_way_.protocol, std::move(accepted));
}

void Handshake::on_deadline() {
  if (client_way_.transport == Transport::websocket) return fail(proto::CloseReason::auth_timeout);
  const bool falls_back = client_ == nullptr && speaks_before_tls() && !tls_->begun() &&
                          (allows_plain_ || reactor_.settings().tls(client_way_).handshake_first ==
                                                TlsFirst::automatic);
  if (falls_back) {
    arm(reactor_.settings().tls(client_way_).handshake_timeout_ns());
    return open_endpoint();
  }
  if (waits_for_slow_device(reactor_, client_way_, LoginStep::tls_handshake, device_since_ns_))
    return arm(reactor_.settings().auth_timeout_ns(client_way_));
  // An endpoint that may stay unencrypted has its own deadlines.
  if (client_ == nullptr || tls_due()) fail_tls("timeout");
}

void Handshake::on_end(int sys_errno, uint16_t, std::string_view why) {
  reactor_.awake();
  if (sys_errno == EPROTO || (speaks_before_tls() && tls_due())) return fail_tls(why);
  fail(proto::CloseReason::client_closed);
}

void Handshake::fail(proto::CloseReason reason) {
  if (client_ != nullptr) return client_->close(reason);  // which calls end()
  address_.leave();
  if (stream_ != nullptr) stream_->close(0, {});
  end();
}

// Lame duck closes only the clients that it finds, and would wait for ever for one that came later.
bool Handshake::send_lame_duck() {
  if (client_ == nullptr) fail(proto::CloseReason::server_shutdown);
  return false;
}

void Handshake::on_close() { fail(reason_); }

void Handshake::end() {
  if (client_ != nullptr) std::exchange(client_, nullptr)->handshake_ = nullptr;
  reactor_.timers().cancel(deadline_);
  closing_ = true;
  finish();
}

PeerInfo& Handshake::info() {
  if (client_ != nullptr) return client_->edit_details().edit_peer();
  if (peer_ == nullptr) peer_ = std::make_unique<PeerInfo>();
  return *peer_;
}

void Handshake::log(LogLevel level, std::string_view text) const {
  if (text.empty()) return;
  if (client_ != nullptr) return client_->say(level, text);
  broker_.log.line(level,
                   log_prefix(stream_->peer(), peer_.get(), client_way_, client_cid_).append(text));
}

void Handshake::arm(int64_t delay_ns) { reactor_.await_peer(deadline_, delay_ns); }

}  // namespace pipit
