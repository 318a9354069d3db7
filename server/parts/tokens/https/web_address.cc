#include "server/parts/tokens/https/web_address.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "protocol/quote.h"
#include "server/address/host_port.h"
#include "transport/http/head.h"
#include "transport/shown_path.h"

namespace pipit::web {
namespace {

constexpr int kHttpPort = 80, kHttpsPort = 443;

}  // namespace

std::string WebAddress::origin() const {
  std::string text = secure ? "https://" : "http://";
  if (port != (secure ? kHttpsPort : kHttpPort)) return text + join_host_port(host, port);
  return text + (host.find(':') == std::string::npos ? host : "[" + host + "]");
}

std::string WebAddress::shown() const { return origin() + path.substr(0, path.find('?')); }

Result<WebAddress> parse_web_address(std::string_view text) {
  const auto refused = [text](std::string_view why) {
    return Error{Errc::invalid_argument, 0, "parse_web_address",
                 proto::quoted(net::shown_url(text)) + " " + std::string(why)};
  };
  const size_t scheme = text.find("://");
  const std::string name = net::lowered(text.substr(0, std::min(scheme, text.size())));
  if (scheme == std::string_view::npos || (name != "https" && name != "http"))
    return refused("is not a URL that begins with https:// or http://");
  if (!std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; }))
    return refused("contains spaces or other characters that must be escaped");
  std::string_view rest = text.substr(scheme + 3);
  rest = rest.substr(0, rest.find('#'));
  const size_t end = std::min(rest.find_first_of("/?"), rest.size());
  const std::string_view where = rest.substr(0, end);
  if (where.find('@') != std::string_view::npos)
    return Error{Errc::invalid_argument, 0, "parse_web_address",
                 "a URL with a user name and password is not supported"};
  std::optional<HostPort> parsed = parse_host_port(where);
  if (!parsed || parsed->host.empty() || (parsed->port && *parsed->port <= 0))
    return refused("names no host, or a wrong port");
  WebAddress address;
  address.secure = name == "https";
  address.host = net::lowered(parsed->host);
  address.port = parsed->port.value_or(address.secure ? kHttpsPort : kHttpPort);
  address.path = std::string(rest.substr(end));
  if (!address.path.starts_with('/')) address.path.insert(0, "/");
  return address;
}

Result<WebAddress> resolve_web_address(const WebAddress& base, std::string_view text) {
  const size_t end = std::min(text.find_first_of("/?#"), text.size());
  if (text.substr(0, end).find(':') != std::string_view::npos) return parse_web_address(text);
  if (text.starts_with("//"))
    return parse_web_address((base.secure ? "https:" : "http:") + std::string(text));
  const std::string_view path = std::string_view(base.path).substr(0, base.path.find('?'));
  std::string target(text);
  if (text.empty() || text[0] == '?' || text[0] == '#')
    target.insert(0, path);
  else if (text[0] != '/')
    target.insert(0, path.substr(0, path.rfind('/') + 1));
  // Resolves the path segments "." and "..".
  const size_t query = std::min(target.find_first_of("?#"), target.size());
  std::string clean;
  for (size_t at = 0; at < query;) {  // at a slash
    const size_t next = std::min(target.find('/', at + 1), query);
    const std::string_view part = std::string_view(target).substr(at, next - at);
    const bool last = next == query;
    if (part == "/..") clean.erase(std::min(clean.rfind('/'), clean.size()));
    if (part != "/." && part != "/..")
      clean += part;
    else if (last)
      clean += '/';
    at = next;
  }
  return parse_web_address(base.origin() + clean + target.substr(query));
}

}  // namespace pipit::web
