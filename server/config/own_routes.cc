#include "server/config/own_routes.h"

#include <algorithm>
#include <chrono>

#include "server/address/host_port.h"
#include "server/address/name_lookup.h"
#include "transport/platform/address.h"

namespace pipit {
namespace {

// Debian gives the machine's name the address 127.0.1.1, which no interface lists.
bool is_in_loopback_net(const std::string& ip) { return ip.size() == 4 && ip[0] == 127; }

bool is_this_machine(const std::string& host) {
  // In a container, the host's own name may not resolve until long after startup.
  if (host == net::host_name()) return true;
  std::string fault;
  const web::Addresses found = web::look_up(
      host, 0, std::chrono::steady_clock::now() + std::chrono::seconds(2), [] { return false; },
      fault);
  const std::vector<net::OwnAddress> own = net::own_addresses();
  return !found.empty() && std::ranges::all_of(found, [&own](const net::SocketAddress& one) {
    return is_in_loopback_net(one.ip) ||
           std::ranges::find(own, one.ip, &net::OwnAddress::ip) != own.end();
  });
}

}  // namespace

std::string foreign_route(const std::vector<std::string>& routes, int port) {
  for (const std::string& route : routes) {
    std::string address = route;
    if (const size_t scheme = address.find("://"); scheme != std::string::npos)
      address.erase(0, scheme + 3);
    if (const size_t user = address.rfind('@'); user != std::string::npos)
      address.erase(0, user + 1);
    while (address.ends_with('/')) address.pop_back();
    const std::optional<HostPort> target = parse_host_port(address);
    if (!target || !target->port || *target->port != port || port <= 0 ||
        !is_this_machine(target->host))
      return address;
  }
  return {};
}

}  // namespace pipit
