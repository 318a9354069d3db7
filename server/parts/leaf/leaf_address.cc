#include "server/parts/leaf/leaf_address.h"

#include "server/address/host_port.h"
#include "transport/platform/address.h"

namespace pipit {
namespace {

// The first IPv4 address that is not of the loopback interface.
std::string reachable_address() {
  for (const net::OwnAddress& one : net::own_addresses())
    if (one.ip.size() == 4 && !one.is_loopback) return net::ip_text(one.ip);
  return "127.0.0.1";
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
