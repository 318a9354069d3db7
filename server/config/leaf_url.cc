#include "server/config/leaf_url.h"

#include <algorithm>
#include <utility>

#include "protocol/ascii.h"
#include "server/address/host_port.h"

namespace pipit {
namespace {

// nats-server takes every unknown scheme for plain TCP, also a misspelt "tls".
constexpr std::string_view kPlainSchemes[] = {"nats",     "tcp",           "leaf",  "nats-leaf",
                                              "leafnode", "nats-leafnode", "route", "nats-route"};

}  // namespace

std::string LeafUrl::shown() const {
  if (!unix_path.empty()) return (websocket ? "ws+unix://" : "unix://") + unix_path;
  const std::string_view scheme = websocket ? (secure ? "wss://" : "ws://")
                                  : secure  ? "tls://"
                                            : "nats://";
  return std::string(scheme) + join_host_port(host, port);
}

std::optional<LeafUrl> parse_proxy_url(std::string_view text) {
  constexpr std::string_view kScheme = "http://";
  if (!proto::lowered(text.substr(0, kScheme.size())).starts_with(kScheme)) return std::nullopt;
  text.remove_prefix(kScheme.size());
  // Credentials would be read as part of the host, which errors show.
  if (text.find('@') != text.npos) return std::nullopt;
  const auto address = parse_host_port(text.substr(0, text.find_first_of("/?#")));
  if (!address || address->host.empty()) return std::nullopt;
  LeafUrl url;
  url.host = address->host;
  url.port = address->port.value_or(80);
  return url.port > 0 ? std::optional(url) : std::nullopt;
}

std::optional<LeafUrl> parse_client_url(std::string_view text, int port) {
  const size_t end = text.find("://");
  const std::string scheme = proto::lowered(text.substr(0, end == text.npos ? 0 : end));
  if (scheme != "unix" && scheme != "ws+unix") return parse_leaf_url(text, port);
  text.remove_prefix(end + 3);
  const size_t credentials_size = text.rfind('@') + 1;  // npos becomes 0
  auto url = parse_leaf_url(
      std::string("nats://").append(text.substr(0, credentials_size)).append("localhost"), port);
  text.remove_prefix(credentials_size);
  // A query or fragment has no meaning yet, and must not become a part of the path.
  if (text.find_first_of("?#") != text.npos) return std::nullopt;
  auto path = proto::url_decoded(text);
  if (!url || !path || path->empty() || path->find('\0') != path->npos) return std::nullopt;
  url->websocket = scheme != "unix";
  url->unix_path = std::move(*path);
  return url;
}

std::optional<LeafUrl> announced_url(const LeafUrl& by, std::string_view text) {
  const auto address = parse_leaf_url(text);
  if (!address) return std::nullopt;
  LeafUrl url = by;
  url.host = address->host;
  // Certificates name hosts, and servers advertise addresses.
  url.tls_name = is_ip_address(url.host) && !is_ip_address(by.tls_host()) ? by.tls_host() : "";
  url.port = address->port;
  return url;
}

std::optional<LeafUrl> parse_leaf_url(std::string_view text, int port) {
  LeafUrl url;
  url.port = port;
  if (const size_t end = text.find("://"); end != text.npos) {
    const std::string scheme = proto::lowered(text.substr(0, end));
    text.remove_prefix(end + 3);
    url.websocket = scheme == "ws" || scheme == "wss";
    url.secure = scheme == "tls" || scheme == "wss";
    if (!url.websocket && !url.secure && std::ranges::count(kPlainSchemes, scheme) == 0)
      return std::nullopt;
    if (url.websocket) url.port = url.secure ? 443 : 80;
  }
  // Part of an unescaped secret would be read as the host, which is looked up and shown in errors.
  if (text.find('@', text.find_first_of("/?#")) != text.npos) return std::nullopt;
  text = text.substr(0, text.find('#'));
  if (const size_t mark = text.find('?'); mark != text.npos) {
    url.query = text.substr(mark);
    text = text.substr(0, mark);
  }
  if (const size_t slash = text.find('/'); slash != text.npos) {
    url.path = text.substr(slash);
    text = text.substr(0, slash);
  }
  if (const size_t at = text.rfind('@'); at != text.npos) {
    const std::string_view who = text.substr(0, at);
    const size_t colon = who.find(':');
    auto user = proto::url_decoded(who.substr(0, colon));
    auto password = proto::url_decoded(colon == who.npos ? "" : who.substr(colon + 1));
    if (!user || !password) return std::nullopt;
    url.user = std::move(*user);
    url.password = std::move(*password);
    url.has_password = colon != who.npos;
    text.remove_prefix(at + 1);
  }
  const auto address = parse_host_port(text);
  if (!address || address->host.empty()) return std::nullopt;
  url.host = address->host;
  if (address->port) url.port = *address->port;
  if (url.port <= 0) return std::nullopt;
  return url;
}

}  // namespace pipit
