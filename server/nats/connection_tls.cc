// TLS of a client connection: who speaks first on a TCP one, and how long the handshake may take.
// A WebSocket one has its TLS below its own handshake and under that one's deadline.
#include <algorithm>

#include "protocol/ascii.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/config/config.h"
#include "server/nats/connection.h"

namespace pipit {

void Connection::begin_tls() {
  const TlsOptions& options = reactor_.settings().options.tls;
  if (options.handshake_first == TlsFirst::never && !tls_->begun()) return greet();
  arm_liveness(options.handshake_first == TlsFirst::automatic && !tls_->begun()
                   ? options.first_fallback_ns
                   : options.handshake_timeout_ns());
}

// Has the client begun TLS, or does it have to?
bool Connection::tls_due() const {
  return tls_ != nullptr && (tls_->begun() || reactor_.settings().info(wire_).tls_required);
}

void Connection::tls_hello() {
  reactor_.awake();
  if (tls_ == nullptr) return;
  // Elsewhere the time runs from the start.
  const TlsOptions& options = reactor_.settings().options.tls;
  const bool waited_for = options.handshake_first == TlsFirst::automatic && !opened_;
  if (waited_for || !reactor_.settings().info(wire_).tls_required)
    arm_liveness(options.handshake_timeout_ns());
}

const std::vector<std::string>& Connection::pinned_certs(const Settings& settings) const {
  const Options& options = settings.options;
  return wire_ == Wire::websocket ? options.websocket.tls.pinned_certs : options.tls.pinned_certs;
}

// Of a client that does TLS.
bool Connection::pinned() const {
  const std::vector<std::string>& pins = pinned_certs(reactor_.settings());
  return pins.empty() || std::any_of(pins.begin(), pins.end(), [this](const std::string& pin) {
           return proto::lowered(pin) == of_arrival(&Arrival::tls_pin);
         });
}

void Connection::on_settings(const Settings& before) {
  parser_.set_max_control_line(reactor_.settings().options.max_control_line,
                               connect_line_limit(reactor_.settings().options));
  on_new_limits();
  on_account_limits();
  if (details_ != nullptr &&
      !reactor_.settings().trusts_proxy(std::string(of_arrival(&Arrival::proxy))))
    return turn_away_proxy();
  if (reactor_.settings().login_version != before.login_version) on_new_rules(before);
  take_rates();
  if (accepted_) take_slow_rules();
  if (of_arrival(&Arrival::tls_version).empty() ||
      pinned_certs(before) == pinned_certs(reactor_.settings()) || pinned())
    return;
  if (closing()) return;
  say(LogLevel::debug, "The certificate is none of pinned_certs any more");
  close(proto::CloseReason::tls_handshake_error);
}

void Connection::tls_open(const net::TlsPeer* peer) {
  reactor_.awake();
  tls_ = nullptr;
  if (peer != nullptr) {
    arrival().tls_version = peer->version;
    arrival().tls_cipher_suite = peer->cipher_suite;
    details().tls_first = wire_ == Wire::tcp && !opened_;
    arrival().tls_pin = peer->pin;
    if (reactor_.settings().wants_certificate(wire_)) arrival().certificate = peer->certificate;
    // By the list of today: the handshake had that of its beginning.
    if (!pinned()) return close(proto::CloseReason::tls_handshake_error);
  }
  if (wire_ != Wire::tcp) return;
  if (!opened_)
    greet();
  else if (peer != nullptr)
    arm_first_deadline();
}

// False: the timer is that of a client that may go on without TLS.
bool Connection::on_tls_timer() {
  if (!opened_ && !tls_->begun() &&
      reactor_.settings().options.tls.handshake_first == TlsFirst::automatic) {
    greet();
    return true;
  }
  if (!tls_due()) return false;
  tls_failed("timeout");
  return true;
}

void Connection::tls_failed(std::string_view why) {
  say(LogLevel::error, "TLS handshake error: " + std::string(why));
  close(proto::CloseReason::tls_handshake_error);
}

}  // namespace pipit
