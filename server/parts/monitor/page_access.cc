#include "server/parts/monitor/page_access.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>

#include "pipit_config.h"
#include "server/accounts/abuse_address.h"
#include "server/broker/broker.h"
#include "server/ingress/untrusted_page.h"

namespace pipit {
namespace {

// Returns the host of "host:port", without the brackets of an IPv6 address.
std::string_view host_of(std::string_view field) {
  if (field.starts_with('[')) return field.substr(1, field.find(']') - 1);
  return field.substr(0, field.find(':'));
}

// True if a proxy has forwarded the request.
bool is_forwarded(const net::HttpHead& head) {
  constexpr std::array<std::string_view, 5> kFields = {"Forwarded", "X-Forwarded-For",
                                                       "X-Forwarded-Host", "X-Real-IP", "Via"};
  return std::ranges::any_of(
      kFields, [&head](std::string_view name) { return head.field(name).has_value(); });
}

bool is_from_other_origin(const Options& options, const net::HttpHead& head) {
  // Browsers send this header over HTTPS and to localhost. It stays correct behind a proxy that
  // changes Host.
  if (const auto site = head.field("Sec-Fetch-Site"))
    return *site != "same-origin" && *site != "none";
  if (!head.field("Host")) return head.field("Origin").has_value();
  return net::origin_fault(head, page_handshake_rules(options)).has_value();
}

bool lists_all_sites(const Options& options) {
  return std::ranges::count(options.monitor_origins, "*") != 0;
}

bool may_read_endpoints(const Options& options, const net::HttpHead& head) {
  return lists_all_sites(options) || head.field("Sec-Fetch-Site") == "same-origin" ||
         !is_foreign(head, options.monitor_origins);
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

std::string fault_of_monitor_request(const Options& options, const net::HttpHead& head,
                                     bool is_for_own_page) {
  const bool is_link = head.field("Sec-Fetch-Dest") == "document";
  if (is_for_own_page && !is_link && is_from_other_origin(options, head))
    return "requests from other sites are refused";
  if (!is_link && !may_read_endpoints(options, head))
    return "requests from other sites are refused, unless monitor_origins lists them";
  return fault_of_host_name(options, head, options.http_port == 0);
}

std::string monitor_cors_headers(const Options& options, const net::HttpHead& head) {
  if (lists_all_sites(options)) return "Access-Control-Allow-Origin: *\r\n";
  const std::optional<std::string_view> origin = head.field("Origin");
  if (!origin || !may_read_endpoints(options, head)) return {};
  return "Access-Control-Allow-Origin: " + std::string(*origin) + "\r\nVary: Origin\r\n";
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
