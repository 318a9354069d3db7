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
  // Makes a Unix socket address from a path, or from a NUL and an abstract name (Linux); nullopt if too long.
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
