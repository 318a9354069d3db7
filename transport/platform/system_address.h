// IP addresses in the types of the operating system. Only files of the platform folders include this.
#pragma once
#ifdef _WIN32
#include <winsock2.h>
#include <ws2tcpip.h>
#else
#include <sys/socket.h>
#endif

#include <optional>
#include <string_view>

#include "transport/platform/address.h"

namespace pipit::net {

// An address as system calls take and return it.
struct SystemAddress {
  SystemAddress() = default;  // room for any address
  explicit SystemAddress(const SocketAddress& address);
  // Of a Unix socket: a path or, after a NUL, an abstract name of Linux. Nothing if it is too long.
  static std::optional<SystemAddress> local(std::string_view name);

  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  int family() const { return storage.ss_family; }
  // Both are empty for a Unix socket.
  SocketAddress ip_address() const;
  PeerAddress peer() const;

  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
};

}  // namespace pipit::net
