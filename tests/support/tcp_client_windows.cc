#include <winsock2.h>

#include <algorithm>
#include <utility>

#include "tests/support/tcp_client.h"

namespace pipit::test {

std::optional<TcpClient> TcpClient::dial(uint16_t port) {
  WSADATA ignored;
  WSAStartup(MAKEWORD(2, 2), &ignored);
  TcpClient client(static_cast<int>(::socket(AF_INET, SOCK_STREAM, 0)));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (client.fd_ < 0 ||
      ::connect(client.fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    return std::nullopt;
  const int on = 1;
  ::setsockopt(client.fd_, IPPROTO_TCP, TCP_NODELAY, reinterpret_cast<const char*>(&on), sizeof on);
  return client;
}

TcpClient& TcpClient::operator=(TcpClient&& other) noexcept {
  std::swap(fd_, other.fd_);
  return *this;
}

void TcpClient::send(std::string_view bytes, size_t piece) {
  while (!bytes.empty()) {
    const int sent = ::send(fd_, bytes.data(), static_cast<int>(std::min(piece, bytes.size())), 0);
    if (sent <= 0) return;  // the peer has gone; receive() will tell
    bytes.remove_prefix(static_cast<size_t>(sent));
  }
}

TcpClient::Got TcpClient::receive(std::string& into, Deadline deadline) {
  WSAPOLLFD watched{static_cast<SOCKET>(fd_), POLLIN, 0};
  if (WSAPoll(&watched, 1, deadline.remaining_ms()) <= 0) return Got::nothing;
  char buffer[65536];
  const int got = ::recv(fd_, buffer, sizeof buffer, 0);
  if (got <= 0) return Got::closed;
  into.append(buffer, static_cast<size_t>(got));
  return Got::bytes;
}

void TcpClient::close() {
  if (fd_ >= 0) ::closesocket(fd_);
  fd_ = -1;
}

}  // namespace pipit::test
