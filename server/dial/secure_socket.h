// SecureSocket: a TimedSocket, with TLS after a call of secure(). One thread, which may block.
#pragma once
#include <memory>
#include <string>
#include <string_view>

#include "server/dial/timed_socket.h"
#include "transport/tls/tls_session.h"

namespace pipit::web {

class SecureSocket {
 public:
  SecureSocket(TimedSocket::Clock::time_point deadline, int cancelled, FailedAddresses& failed)
      : socket_(deadline, cancelled, failed) {}

  // These functions return an error text, or an empty string. timed_out(): whether the cause was the deadline.
  std::string find_host(const std::string& host, int port) { return socket_.find_host(host, port); }
  void use_unix_path(const std::string& path) { socket_.use_unix_path(path); }
  std::string connect_to_host();
  // Makes a TLS handshake as the client. The server's certificate has to be valid for `host`.
  std::string secure(std::shared_ptr<const net::TlsContext> context, const std::string& host);
  std::string send_all(std::string_view bytes);
  // Appends received bytes to `out`; appends none if the connection has ended. A TLS session that ends without a
  // close alert is not an error.
  std::string receive(std::string& out);

  const net::SocketAddress& address() const { return socket_.address(); }
  bool has_next_address() const { return socket_.has_next_address(); }
  bool timed_out() const { return socket_.timed_out(); }
  // After an error of secure(): true if TLS itself has failed, and not the connection.
  bool tls_failed() const { return session_ == nullptr || !session_->fault().empty(); }
  void extend(TimedSocket::Clock::time_point deadline) { socket_.extend(deadline); }

  // The connection, for a caller that continues to use it.
  struct Parts {
    int fd;                                    // non-blocking, the caller's
    std::unique_ptr<net::TlsSession> session;  // null: no TLS
    std::string sealed;                        // bytes read from `fd` and not decrypted yet
  };
  Parts release() { return {socket_.release(), std::move(session_), std::move(sealed_)}; }

 private:
  std::string more_sealed();

  TimedSocket socket_;
  std::unique_ptr<net::TlsSession> session_;
  std::string sealed_;
  bool ended_ = false;
};

}  // namespace pipit::web
