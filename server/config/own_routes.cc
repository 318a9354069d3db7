#include "server/config/own_routes.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <memory>

#include "server/https/host_port.h"
#include "server/https/name_lookup.h"

namespace pipit {
namespace {

bool same_host(const sockaddr* a, const sockaddr* b) {
  if (a == nullptr || b == nullptr || a->sa_family != b->sa_family) return false;
  if (a->sa_family == AF_INET)
    return reinterpret_cast<const sockaddr_in*>(a)->sin_addr.s_addr ==
           reinterpret_cast<const sockaddr_in*>(b)->sin_addr.s_addr;
  return a->sa_family == AF_INET6 &&
         std::memcmp(&reinterpret_cast<const sockaddr_in6*>(a)->sin6_addr,
                     &reinterpret_cast<const sockaddr_in6*>(b)->sin6_addr, sizeof(in6_addr)) == 0;
}

// Debian gives the machine's name the address 127.0.1.1, which no interface lists.
bool is_in_loopback_net(const sockaddr* address) {
  return address->sa_family == AF_INET &&
         ntohl(reinterpret_cast<const sockaddr_in*>(address)->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

bool is_own_name(const std::string& host) {
  char name[256] = {};
  return gethostname(name, sizeof name - 1) == 0 && host == name;
}

bool is_this_machine(const std::string& host) {
  // In a container it may be long until the name can be looked up.
  if (is_own_name(host)) return true;
  std::string fault;
  const web::Addresses found =
      web::look_up(host, 0, std::chrono::steady_clock::now() + std::chrono::seconds(2),
                   [] { return false; }, fault);
  ifaddrs* own = nullptr;
  if (found == nullptr || getifaddrs(&own) != 0) return false;
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> owned(own, &freeifaddrs);
  const auto is_own = [own](const sockaddr* address) {
    for (const ifaddrs* each = own; each != nullptr; each = each->ifa_next)
      if (same_host(each->ifa_addr, address)) return true;
    return false;
  };
  for (const addrinfo* each = found.get(); each != nullptr; each = each->ai_next)
    if (!is_own(each->ai_addr) && !is_in_loopback_net(each->ai_addr)) return false;
  return true;
}

}  // namespace

std::string foreign_route(const std::vector<std::string>& routes, int port) {
  for (const std::string& route : routes) {
    std::string address = route;
    if (const size_t scheme = address.find("://"); scheme != std::string::npos)
      address.erase(0, scheme + 3);
    if (const size_t user = address.rfind('@'); user != std::string::npos) address.erase(0, user + 1);
    while (address.ends_with('/')) address.pop_back();
    const std::optional<HostPort> target = parse_host_port(address);
    if (!target || !target->port || *target->port != port || port <= 0 ||
        !is_this_machine(target->host))
      return address;
  }
  return {};
}

}  // namespace pipit
