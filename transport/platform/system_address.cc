#include "transport/platform/system_address.h"

#include <uv.h>

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include "transport/platform/address.h"
#ifdef _WIN32
#include "transport/platform/windows_system.h"
#endif

namespace pipit::net {
namespace {

// The first byte tells the loopback addresses of a family: 127.0.0.0/8 and ::1.
bool may_reach(const std::vector<OwnAddress>& own, const std::string& ip) {
  return std::ranges::any_of(own, [&ip](const OwnAddress& each) {
    return each.ip.size() == ip.size() && (!each.is_loopback || each.ip[0] == ip[0]);
  });
}

}  // namespace

SystemAddress::SystemAddress(const SocketAddress& address) {
  if (address.ip.size() == sizeof(in_addr)) {
    sockaddr_in v4{};
    v4.sin_family = AF_INET;
    v4.sin_port = htons(address.port);
    std::memcpy(&v4.sin_addr, address.ip.data(), sizeof v4.sin_addr);
    std::memcpy(&storage, &v4, size = sizeof v4);
  } else {
    PIPIT_ASSERT(address.ip.size() == sizeof(in6_addr));
    sockaddr_in6 v6{};
    v6.sin6_family = AF_INET6;
    v6.sin6_port = htons(address.port);
    v6.sin6_scope_id = address.scope;
    std::memcpy(&v6.sin6_addr, address.ip.data(), sizeof v6.sin6_addr);
    std::memcpy(&storage, &v6, size = sizeof v6);
  }
}

SocketAddress SystemAddress::ip_address() const {
  if (family() == AF_INET) {
    sockaddr_in v4;
    std::memcpy(&v4, &storage, sizeof v4);
    return {{reinterpret_cast<const char*>(&v4.sin_addr), sizeof v4.sin_addr}, ntohs(v4.sin_port)};
  }
  if (family() != AF_INET6) return {};
  sockaddr_in6 v6;
  std::memcpy(&v6, &storage, sizeof v6);
  return {{reinterpret_cast<const char*>(&v6.sin6_addr), sizeof v6.sin6_addr},
          ntohs(v6.sin6_port),
          v6.sin6_scope_id};
}

PeerAddress SystemAddress::peer() const {
  const SocketAddress address = ip_address();
  return {ip_text(address.ip), address.port};
}

// Not uv_getaddrinfo(), which needs a loop.
Result<std::vector<SocketAddress>> resolve(const std::string& host, uint16_t port, Resolve which) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  if (which == Resolve::numeric) hints.ai_flags = AI_NUMERICHOST;
#ifdef _WIN32
  start_winsock();
  const auto text_of = [](int code) { return uv_strerror(lookup_error(code)); };
#else
  const auto text_of = gai_strerror;
#endif
  addrinfo* list = nullptr;
  if (const int code = getaddrinfo(host.c_str(), nullptr, &hints, &list); code != 0)
    return Error{Errc::address, 0, "getaddrinfo", text_of(code)};
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(list, &freeaddrinfo);
  // Not AI_ADDRCONFIG, which ignores the loopback interface, and so may drop the addresses of "localhost".
  const std::vector<OwnAddress> own =
      which == Resolve::reachable ? own_addresses() : std::vector<OwnAddress>();
  std::vector<SocketAddress> found;
  size_t reachable = 0;
  for (const addrinfo* each = list; each != nullptr; each = each->ai_next) {
    if (each->ai_family != AF_INET && each->ai_family != AF_INET6) continue;
    SystemAddress address;
    std::memcpy(&address.storage, each->ai_addr, each->ai_addrlen);
    found.push_back(address.ip_address());
    found.back().port = port;
    if (may_reach(own, found.back().ip)) std::swap(found[reachable++], found.back());
  }
  if (reachable > 0) found.erase(found.begin() + static_cast<ptrdiff_t>(reachable), found.end());
  return found;
}

}  // namespace pipit::net
