#include "server/leaf/leaf_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>

#include "server/https/host_port.h"

namespace pipit {
namespace {

// The first IPv4 address that is not of the loopback interface.
std::string reachable_address() {
  std::string found = "127.0.0.1";
  ifaddrs* list = nullptr;
  if (getifaddrs(&list) != 0) return found;
  for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET) continue;
    if ((one->ifa_flags & IFF_LOOPBACK) != 0 || (one->ifa_flags & IFF_UP) == 0) continue;
    char text[INET_ADDRSTRLEN];
    const auto& address = reinterpret_cast<const sockaddr_in*>(one->ifa_addr)->sin_addr;
    if (inet_ntop(AF_INET, &address, text, sizeof text) == nullptr) continue;
    found = text;
    break;
  }
  freeifaddrs(list);
  return found;
}

}  // namespace

std::vector<std::string> leaf_urls(const LeafnodeOptions& options, int port) {
  if (options.no_advertise) return {};
  if (const auto given = parse_host_port(options.advertise); given && !options.advertise.empty())
    return {join_host_port(given->host, given->port.value_or(port))};
  const std::string& host = options.host;
  const bool all = host.empty() || host == "0.0.0.0" || host == "::";
  return {join_host_port(all ? reachable_address() : host, port)};
}

}  // namespace pipit
