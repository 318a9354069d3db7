#include "transport/platform/address.h"

#include <uv.h>

#include <span>

namespace pipit::net {

std::string parse_ip(std::string_view text) {
  // libuv would ignore what follows either character.
  if (text.find_first_of(std::string_view("%\0", 2)) != std::string_view::npos) return {};
  const bool v6 = text.find(':') != std::string_view::npos;
  std::string ip(v6 ? 16 : 4, '\0');
  if (uv_inet_pton(v6 ? AF_INET6 : AF_INET, std::string(text).c_str(), ip.data()) != 0) return {};
  return ip;
}

std::string ip_text(std::string_view ip) {
  constexpr std::string_view kMapped("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
  if (ip.starts_with(kMapped)) ip.remove_prefix(kMapped.size());
  char text[INET6_ADDRSTRLEN] = "";
  if (ip.size() == 4 || ip.size() == 16)
    uv_inet_ntop(ip.size() == 4 ? AF_INET : AF_INET6, ip.data(), text, sizeof text);
  return text;
}

std::vector<OwnAddress> own_addresses() {
  uv_interface_address_t* list = nullptr;
  int count = 0;
  if (uv_interface_addresses(&list, &count) != 0) return {};
  const auto bytes_of = [](const auto& ip) {
    return std::string(reinterpret_cast<const char*>(&ip), sizeof ip);
  };
  std::vector<OwnAddress> found;
  for (const uv_interface_address_t& one : std::span(list, static_cast<size_t>(count))) {
    const sockaddr_in& v4 = one.address.address4;
    const sockaddr_in6& v6 = one.address.address6;
    if (v4.sin_family == AF_INET) found.push_back({bytes_of(v4.sin_addr), one.is_internal != 0});
    if (v4.sin_family == AF_INET6) found.push_back({bytes_of(v6.sin6_addr), one.is_internal != 0});
  }
  uv_free_interface_addresses(list, count);
  return found;
}

std::string host_name() {
  char name[UV_MAXHOSTNAMESIZE];
  size_t size = sizeof name;
  return uv_os_gethostname(name, &size) == 0 ? name : "";
}

}  // namespace pipit::net
