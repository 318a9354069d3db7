#include "server/dial/secure_socket.h"

#include <algorithm>
#include <array>
#include <utility>

namespace pipit::web {

using net::TlsSession;

std::string SecureSocket::connect_to_host() {
  session_.reset();
  sealed_.clear();
  ended_ = false;
  return socket_.connect_to_host();
}

std::string SecureSocket::secure(std::shared_ptr<const net::TlsContext> context,
                                 const std::string& host) {
  // Certificates and SNI have neither the final dot of an absolute name nor the zone of an IPv6 address.
  std::string name = host.substr(0, host.find('%'));
  if (name.size() > 1 && name.ends_with('.')) name.pop_back();
  session_ = TlsSession::make_client(std::move(context), name);
  if (session_ == nullptr) return "no memory for TLS";
  while (true) {
    std::string_view in = sealed_;
    std::string out;
    const TlsSession::Status status = session_->handshake(in, out);
    sealed_.erase(0, sealed_.size() - in.size());
    std::string fault = socket_.send_all(out);
    if (status == TlsSession::Status::failed) return session_->fault();
    if (status == TlsSession::Status::closed) return "the server aborted the TLS handshake";
    if (status == TlsSession::Status::done || !fault.empty()) return fault;
    if (fault = more_sealed(); !fault.empty()) return fault;
    if (ended_) return "the server closed the connection during the TLS handshake";
  }
}

std::string SecureSocket::send_all(std::string_view bytes) {
  if (session_ == nullptr) return socket_.send_all(bytes);
  std::string out;
  for (; !bytes.empty(); bytes.remove_prefix(std::min(bytes.size(), session_->max_plain())))
    if (!session_->write(bytes.substr(0, session_->max_plain()), out)) return session_->fault();
  return socket_.send_all(out);
}

std::string SecureSocket::receive(std::string& out) {
  if (session_ == nullptr) return socket_.receive(out);
  std::array<std::byte, TlsSession::kMaxRecord> room;
  while (true) {
    std::string_view in = sealed_;
    std::string answer;
    size_t got = 0;
    const TlsSession::Status status = session_->read(in, room, got, answer);
    sealed_.erase(0, sealed_.size() - in.size());
    out.append(reinterpret_cast<const char*>(room.data()), got);
    if (status == TlsSession::Status::failed) return session_->fault();
    if (status == TlsSession::Status::closed || ended_ || got > 0) return {};
    if (std::string fault = socket_.send_all(answer); !fault.empty()) return fault;
    if (status == TlsSession::Status::done) continue;
    if (std::string fault = more_sealed(); !fault.empty()) return fault;
  }
}

std::string SecureSocket::more_sealed() {
  const size_t before = sealed_.size();
  std::string fault = socket_.receive(sealed_);
  ended_ = fault.empty() && sealed_.size() == before;
  return fault;
}

}  // namespace pipit::web
