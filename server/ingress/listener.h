// Listener: one port or Unix socket, and the TLS context of its clients. Listeners: all those of a server.
#pragma once
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "pipit/options.h"
#include "pipit/result.h"
#include "server/accounts/way_in.h"
#include "server/broker/broker.h"
#include "server/config/certificate_expiry.h"
#include "server/ingress/protected_mode.h"
#include "server/threads/mailbox.h"
#include "transport/loop.h"
#include "transport/platform/unix_socket_file.h"
#include "transport/tcp_listener.h"
#include "transport/tls/tls_context.h"
#include "transport/tls/tls_handshakes.h"
#include "transport/tls/tls_stream.h"

namespace pipit {

// The fields of `options` that have the address of a listener.
std::pair<const std::string&, const int&> host_and_port(const Options& options, WayIn way);

// For messages, such as "the MQTT port" or "listeners[0]".
std::string port_name(WayIn way);

// Returns `bound`, and adds to an error the position of `host` or `port` in the configuration. Both
// are fields of `options`.
Result<void> with_place_of_address(Result<void> bound, const Options& options,
                                   const std::string& host, const int& port);

// Used by the owner of the server before the reactors run, and then on reactor 0.
class Listener {
 public:
  // `fd` belongs to the callee.
  using OnAccept = std::function<void(int fd, net::PeerAddress peer, WayIn way)>;

  explicit Listener(WayIn way) : way_(way) {}

  Result<void> bind(const Options& options);
  // Does nothing if it is not bound.
  Result<void> start(net::Loop& loop, Broker& broker, const OnAccept& on_accept);
  void close();

  WayIn way() const { return way_; }
  int port() const { return socket_.port(); }  // [any thread] 0: not bound, or a Unix socket

 private:
  friend class Listeners;

  const WayIn way_;
  net::TcpListener socket_;
  net::UnixSocketFile file_;
  PortProtection protection_;
  std::string address_;                         // for the log; empty: not bound
  std::shared_ptr<const net::TlsContext> tls_;  // under the mutex of Listeners; null: no TLS
};

class Listeners {
 public:
  // Besides the open ones there are Listeners without a socket, which only have TLS: for sockets that a program hands
  // over, and for the monitoring port.
  explicit Listeners(const Options& options);

  // These call the same function on each Listener that `options` enable.
  Result<void> bind(const Options& options);
  Result<void> start(net::Loop& loop, Broker& broker, const Listener::OnAccept& on_accept);
  void close();

  // [any thread, one at a time] Reads all certificates. After an error the former ones stay. A connection keeps those
  // that it was accepted with.
  Result<void> load_certificates(const Options& options);
  // [any thread] Wraps `stream` in TLS, and returns the TLS stream. Null: the listener has no TLS.
  // `home` is the mailbox of the stream's reactor.
  net::TlsStream* add_tls(WayIn way, std::unique_ptr<net::ByteStream>& stream,
                          net::TlsScratch& scratch, Mailbox& home, bool allow_plain,
                          net::TlsStream::Events events) const;
  // [any thread] The certificate's expiry in Unix seconds. 0: the listener has no TLS.
  int64_t certificate_end(WayIn way) const;
  // [any thread] The expiry dates of all certificates, as load_certificates() read them.
  std::vector<CertificateExpiry> expiries() const;
  // Stops the TLS threads. Unfinished handshakes make no more progress.
  void stop_handshakes();

  const std::deque<Listener>& all() const { return all_; }
  int port(WayIn way) const;  // [any thread] 0: it has none

 private:
  std::shared_ptr<const net::TlsContext> context(WayIn way) const;

  std::deque<Listener> all_;
  mutable std::mutex mutex_;  // guards Listener::tls_ and expiries_
  std::vector<CertificateExpiry> expiries_;
  std::unique_ptr<net::TlsHandshakes> handshakes_;  // null: no listener has TLS
};

}  // namespace pipit
