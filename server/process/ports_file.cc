#include "server/process/ports_file.h"

#include <algorithm>
#include <vector>

#include "protocol/json_writer.h"
#include "server/accounts/abuse_address.h"
#include "server/address/host_port.h"
#include "transport/platform/address.h"
#include "transport/platform/file.h"
#include "transport/platform/process.h"

namespace pipit {
namespace {

// A listener on every interface has one URL for each address.
std::vector<std::string> urls(const OpenPort& listener) {
  const auto& [list, scheme, host, port, family, is_protected] = listener;
  std::vector<std::string> out;
  if (host != "0.0.0.0" && host != "::" && !host.empty()) {
    out.push_back(scheme + join_host_port(host, port));
    return out;
  }
  for (const net::OwnAddress& one : net::own_addresses()) {
    const std::string text = net::ip_text(one.ip);
    const AddressFamily other = one.ip.size() == 4 ? AddressFamily::ipv6 : AddressFamily::ipv4;
    if (family != other && (!is_protected || is_loopback(text)))
      out.push_back(scheme + join_host_port(text, port));
  }
  if (out.empty()) out.push_back(scheme + join_host_port("127.0.0.1", port));
  return out;
}

}  // namespace

Result<void> write_pid_file(const std::string& path) {
  return net::write_file(path, std::to_string(net::process_id()), 0600, net::Sync::no);
}

Result<std::string> write_ports_file(const std::string& folder, const std::string& exe,
                                     const std::vector<OpenPort>& ports) {
  const std::string path = folder + "/" + exe + "_" + std::to_string(net::process_id()) + ".ports";
  std::string text;
  proto::JsonWriter w(text);
  w.begin_object();
  for (const std::string_view list : {"nats", "monitoring", "leafnodes", "websocket", "mqtt"}) {
    const auto is_listed = [list](const OpenPort& one) {
      return one.list == list && one.port != 0;
    };
    if (std::ranges::none_of(ports, is_listed)) continue;
    w.key(list).begin_array();
    for (const OpenPort& one : ports)
      if (is_listed(one))
        for (const std::string& url : urls(one)) w.value(url);
    w.end_array();
  }
  w.end_object();
  PIPIT_TRY(net::replace_file(path, text, 0644, net::Sync::no));
  return path;
}

}  // namespace pipit
