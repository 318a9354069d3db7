// HostPort: "host:port" as configurations write it; IPv6 addresses in brackets.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace pipit {

struct HostPort {
  std::string host;         // may be empty
  std::optional<int> port;  // -1 to 65535; nothing if there is no colon
};

// Nothing if `text` is no such address.
std::optional<HostPort> parse_host_port(std::string_view text);
std::string join_host_port(std::string_view host, int port);
// The host to which a port binds: `host`, or the wildcard if that is empty.
std::string bound_host(const std::string& host);
// Whether `host` is an address, and not a name.
bool is_ip_address(std::string_view host);

}  // namespace pipit
