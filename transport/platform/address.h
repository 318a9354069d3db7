// IP addresses: as text and as bytes, of a name, and of this machine. Any thread.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"

namespace pipit::net {

struct PeerAddress {
  std::string host;  // "127.0.0.1", "::1"
  uint16_t port = 0;
  // Set by the server that has accepted the socket, from the socket's own addresses. A PROXY header does not change it.
  bool needs_login = false;
};

struct SocketAddress {
  std::string ip;  // 4 or 16 bytes
  uint16_t port = 0;
  uint32_t scope = 0;  // the interface of a link-local IPv6 address
};

struct OwnAddress {
  std::string ip;  // 4 or 16 bytes
  bool is_loopback = false;
};

// The 4 or 16 bytes of an address; empty if `text` is none.
std::string parse_ip(std::string_view text);
// The text of 4 or 16 bytes. An IPv4 address that is mapped into IPv6 is written as IPv4.
std::string ip_text(std::string_view ip);

enum class Resolve : uint8_t {
  numeric,    // `host` has to be an address; never waits
  reachable,  // only those that an interface of this machine may reach, if there are any
  all,
};
// The addresses of `host`, the preferred one first. May wait for a name server. Errc::address: the text says why there
// are none.
Result<std::vector<SocketAddress>> resolve(const std::string& host, uint16_t port, Resolve which);

// Returns the addresses of the interfaces that are up; empty if the system does not report them.
std::vector<OwnAddress> own_addresses();
std::string host_name();

}  // namespace pipit::net
