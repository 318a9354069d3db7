#include "server/ingress/listener.h"

#include <algorithm>
#include <cerrno>
#include <string_view>
#include <utility>
#include <vector>

#include "server/accounts/abuse_address.h"
#include "server/address/host_port.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/config/config_origins.h"
#include "transport/platform/error.h"

namespace pipit {
namespace {

// The response to plain HTTP on an HTTPS port, the same as in Go's server.
constexpr std::string_view kPlainHttpAnswer =
    "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

// The wording matches nats-server's log.
std::string accept_error_line(WayIn way, const std::string& what) {
  if (way.transport == Transport::websocket)
    return "websocket: Accept error: " + what + "; closing";
  const char* const kind = way.protocol == Protocol::mqtt   ? "MQTT"
                           : way.protocol == Protocol::leaf ? "Leafnode"
                                                            : "Client";
  return std::string("Temporary ") + kind + " Accept Error(" + what + "), closing";
}

std::unique_ptr<net::TlsHandshakes> make_handshakes(const Options& options) {
  constexpr uint32_t kThreadsWithLockedKeys = 4;
  const uint32_t reactors = std::max<uint32_t>(options.reactors, 1);
  if (!net::tls_signs_in_parallel())
    return std::make_unique<net::TlsHandshakes>(std::min(reactors, kThreadsWithLockedKeys));
  // The option `reactors` may exceed what memory_limit would choose.
  const size_t threads =
      sizes::kReactors.within(static_cast<uint64_t>(options.memory_limit), reactors);
  return std::make_unique<net::TlsHandshakes>(static_cast<unsigned>(threads),
                                              net::TlsHandshakes::kMaxPending,
                                              net::WorkerPool::kBelowEventLoops);
}

}  // namespace

std::pair<const std::string&, const int&> host_and_port(const Options& options, WayIn way) {
  if (way.is_further_listener())
    return {options.listeners[way.listener].host, options.listeners[way.listener].port};
  if (way == kNatsWebsocket) return {options.websocket.host, options.websocket.port};
  if (way == kMqttTcp) return {options.mqtt.host, options.mqtt.port};
  if (way == kLeafTcp) return {options.leafnodes.host, options.leafnodes.port};
  return {options.host, options.port};
}

std::string port_name(WayIn way) {
  if (way.is_further_listener()) return "listeners[" + std::to_string(way.listener) + "]";
  return way == kPageClient                      ? "the monitoring port"
         : way.transport == Transport::websocket ? "the WebSocket port"
         : way == kMqttTcp                       ? "the MQTT port"
         : way == kLeafTcp                       ? "the leaf node port"
                                                 : "the client port";
}

Result<void> with_place_of_address(Result<void> bound, const Options& options,
                                   const std::string& host, const int& port) {
  if (bound.ok()) return bound;
  Error error = bound.take_error();
  const bool of_port = error.sys_errno == EADDRINUSE || error.sys_errno == EACCES;
  const ConfigPosition* at = of_port ? position_of(options, port) : position_of(options, host);
  // `address_family` needs no host to fail.
  if (at == nullptr && error.sys_errno == EAFNOSUPPORT) at = position_of(options, port);
  error.text = error_at(at, error.text);
  if (of_port)
    error.text += error.sys_errno == EADDRINUSE
                      ? "; stop the program that has this port, or choose another port"
                      : "; choose a port that this user may open, such as one above 1023";
  return error;
}

Result<void> Listener::bind(const Options& options) {
  if (way_.is_further_listener())
    if (const ListenerOptions& own = options.listeners[way_.listener]; !own.unix_path.empty()) {
      Result<int> fd = file_.listen(own.unix_path, own.mode);
      if (!fd.ok()) {
        Error error = fd.take_error();
        error.text = place_of(options, own.unix_path) + error.text;
        return error;
      }
      socket_.adopt(fd.value(), own.unix_path);
      address_ = "unix " + own.unix_path;
      return {};
    }
  const auto [host, port] = host_and_port(options, way_);
  AddressFamily family = way_ == kMqttTcp ? options.mqtt.address_family : AddressFamily::any;
  if (way_.is_further_listener()) family = options.listeners[way_.listener].address_family;
  PIPIT_TRY(
      with_place_of_address(socket_.bind(bound_host(host), port, family), options, host, port));
  address_ = "tcp " + bound_host(host) + ":" + std::to_string(socket_.port());
  protection_ = PortProtection(options, way_);
  return {};
}

Result<void> Listener::start(net::Loop& loop, Broker& broker, const OnAccept& on_accept) {
  if (address_.empty()) return {};
  return socket_.start(
      loop,
      [this, on_accept](int fd, net::PeerAddress peer) {
        if (port() == 0) peer.host = kUnixPeer;
        peer.needs_login = protection_.needs_login(fd, peer);
        on_accept(fd, std::move(peer), way_);
      },
      [this, &broker](int sys_errno) {
        broker.incidents.accept_failed(sys_errno, broker.wall_ns(Instant(net::Loop::now_ns())));
        broker.log.line(LogLevel::error,
                        accept_error_line(way_, "accept " + address_ +
                                                    ": accept4: " + net::error_text(sys_errno)));
      });
}

void Listener::close() {
  file_.remove();
  socket_.close();
}

Listeners::Listeners(const Options& options) {
  all_.emplace_back(kNatsTcp);
  all_.emplace_back(kNatsWebsocket);
  for (const WayIn way : open_listeners(options))
    if (way != kNatsTcp && way != kNatsWebsocket) all_.emplace_back(way);
  if (options.https_port != 0) all_.emplace_back(kPageClient);
}

Result<void> Listeners::bind(const Options& options) {
  for (const WayIn way : open_listeners(options))
    PIPIT_TRY(std::ranges::find(all_, way, &Listener::way)->bind(options));
  return {};
}

Result<void> Listeners::start(net::Loop& loop, Broker& broker,
                              const Listener::OnAccept& on_accept) {
  for (Listener& listener : all_) PIPIT_TRY(listener.start(loop, broker, on_accept));
  return {};
}

void Listeners::close() {
  for (Listener& listener : all_) listener.close();
}

int Listeners::port(WayIn way) const {
  const auto found = std::ranges::find(all_, way, &Listener::way);
  return found == all_.end() ? 0 : found->port();
}

Result<void> Listeners::load_certificates(const Options& options) {
  // The monitoring port uses the client port's certificate, and requests no client certificate.
  TlsOptions monitor = options.tls;
  monitor.verify = monitor.verify_optional = false;
  monitor.pinned_certs.clear();
  std::vector<std::shared_ptr<const net::TlsContext>> loaded(all_.size());
  std::vector<CertificateExpiry> expiries;
  add_outgoing_expiries(options, expiries);
  for (size_t i = 0; i < all_.size(); ++i) {
    const TlsOptions& tls = all_[i].way() == kPageClient ? monitor : tls_of(options, all_[i].way());
    if (!tls.enabled()) continue;
    const WayIn way = all_[i].way();
    const bool for_devices = way.protocol == Protocol::mqtt ||
                             (way.transport == Transport::websocket && way != kPageClient &&
                              passes_websockets(options, Protocol::mqtt));
    // An error that is not about one file, such as a cipher suite that the library lacks, names the block.
    const ConfigPosition* at = position_of(options, tls.certificates);
    const auto blame = [&](const std::string& file) {
      at = position_of(options, file);
      return std::string();
    };
    auto context = net::TlsContext::load(tls, blame, for_devices);
    if (!context.ok()) {
      Error error = context.take_error();
      error.text = error_at(at, error.text);
      return error;
    }
    loaded[i] = std::move(context).value();
    add_expiries(tls, port_name(all_[i].way()), expiries);
    // A reload cannot switch TLS on, so this happens before the reactors run.
    if (handshakes_ == nullptr) handshakes_ = make_handshakes(options);
  }
  const std::lock_guard lock(mutex_);
  for (size_t i = 0; i < all_.size(); ++i) all_[i].tls_.swap(loaded[i]);
  expiries_.swap(expiries);
  return {};
}

std::vector<CertificateExpiry> Listeners::expiries() const {
  const std::lock_guard lock(mutex_);
  return expiries_;
}

std::shared_ptr<const net::TlsContext> Listeners::context(WayIn way) const {
  if (handshakes_ == nullptr) return nullptr;
  const auto found = std::ranges::find(all_, way, &Listener::way);
  const std::lock_guard lock(mutex_);
  return found == all_.end() ? nullptr : found->tls_;
}

net::TlsStream* Listeners::add_tls(WayIn way, std::unique_ptr<net::ByteStream>& stream,
                                   net::TlsScratch& scratch, Mailbox& home, bool allow_plain,
                                   net::TlsStream::Events events) const {
  std::shared_ptr<const net::TlsContext> own = context(way);
  if (own == nullptr) return nullptr;
  auto tls = std::make_unique<net::TlsStream>(
      std::move(stream),
      net::TlsStream::Settings{std::move(own), handshakes_.get(), &scratch,
                               [&home](std::function<void()> call) { home.post(std::move(call)); },
                               allow_plain,
                               way.transport == Transport::websocket ? kPlainHttpAnswer : ""},
      std::move(events));
  net::TlsStream* const added = tls.get();
  stream = std::move(tls);
  return added;
}

int64_t Listeners::certificate_end(WayIn way) const {
  const std::shared_ptr<const net::TlsContext> own = context(way);
  return own == nullptr ? 0 : own->not_after();
}

void Listeners::stop_handshakes() {
  if (handshakes_ != nullptr) handshakes_->stop();
}

}  // namespace pipit
