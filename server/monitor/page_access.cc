#include "server/monitor/page_access.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "pipit_config.h"
#include "server/accounts/abuse_address.h"
#include "server/broker/broker.h"

namespace pipit {
namespace {

// Returns the host of "host:port", without the brackets of an IPv6 address.
std::string_view host_of(std::string_view field) {
  if (field.starts_with('[')) return field.substr(1, field.find(']') - 1);
  return field.substr(0, field.find(':'));
}

// `name` is in lower case. "*.example.com" covers the names below example.com, and "*" all.
bool is_covered(std::string_view name, std::string_view pattern) {
  return pattern.starts_with('*') ? name.ends_with(pattern.substr(1)) : name == pattern;
}

// True for addresses, and for names that the public DNS cannot have. `name` is in lower case.
bool is_private_name(std::string_view name) {
  constexpr std::array<std::string_view, 11> kPrivate = {
      "*.localhost", "*.local", "*.localdomain", "*.internal", "*.intranet", "*.private",
      "*.home.arpa", "*.home",  "*.lan",         "*.corp",     "*.svc"};
  return name.find('.') == name.npos || IpAddress::parse(name).has_value() ||
         std::ranges::any_of(kPrivate, [name](auto each) { return is_covered(name, each); });
}

// True if a proxy has forwarded the request.
bool is_forwarded(const net::HttpHead& head) {
  constexpr std::array<std::string_view, 5> kFields = {"Forwarded", "X-Forwarded-For",
                                                       "X-Forwarded-Host", "X-Real-IP", "Via"};
  return std::ranges::any_of(
      kFields, [&head](std::string_view name) { return head.field(name).has_value(); });
}

}  // namespace

net::WsHandshakeRules page_handshake_rules(const Options& options) {
  net::WsHandshakeRules rules;
  rules.same_origin = true;
  rules.tls = options.http_port == 0;
  // A proxy may have terminated TLS. Scripts of other sites cannot set the headers that report
  // this.
  rules.proxied = true;
  return rules;
}

bool is_from_other_site(const Options& options, const net::HttpHead& head) {
  // Browsers send this header over HTTPS and to localhost. It stays correct behind a proxy that
  // changes Host.
  if (const auto site = head.field("Sec-Fetch-Site"))
    return *site != "same-origin" && *site != "none" && head.field("Sec-Fetch-Dest") != "document";
  if (!head.field("Host")) return head.field("Origin").has_value();
  return net::origin_fault(head, page_handshake_rules(options)).has_value();
}

std::string fault_of_host_name(const Options& options, const net::HttpHead& head) {
  // Scripts can neither set the first header nor remove the second. A browser sends the first only to its own machine,
  // and by https, where the certificate has proved the name.
  if (head.field("Sec-Fetch-Site") || !head.field("Accept-Encoding")) return {};
  std::string name = net::lowered(host_of(head.field("Host").value_or("")));
  if (name.ends_with('.')) name.pop_back();
  const auto covers = [&name](std::string_view pattern) {
    return is_covered(name, net::lowered(host_of(pattern)));
  };
  if (options.http_port == 0 || is_private_name(name) || covers(options.http_host) ||
      std::ranges::any_of(options.monitor_hosts, covers))
    return {};
  return "Any site could point the name " + name + " at this server. If the name is yours, add " +
         "monitor_hosts: [\"" + name + "\"] to the configuration, and reload it.";
}

std::string fault_of_page_client(const Broker& broker, const net::HttpHead& head,
                                 const net::PeerAddress& peer) {
  if (!PIPIT_WEBSOCKET) return "websocket is left out of this build";
  if (broker.settings()->login_required(kNatsWebsocket)) return {};
  const std::string_view host = host_of(head.field("Host").value_or(""));
  const bool by_address =
      net::equals_ignoring_case(host, "localhost") || IpAddress::parse(host).has_value();
  if (is_loopback(peer.host) && by_address && !is_forwarded(head)) return {};
  return "this server has no users, so only a browser on the same machine may view messages";
}

}  // namespace pipit
