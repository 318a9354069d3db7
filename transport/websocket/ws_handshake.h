// The WebSocket upgrade: checks in nats-server's order, and the HTTP answer to each.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "transport/http/head.h"

namespace pipit::net {

struct WsOrigin {
  std::string scheme, host;  // lower case
  int port = 0;
};
// Reads "scheme://host[:port]" and an optional path; false if it is no origin. The scheme is http, https or that of an app.
// The host may begin with "*.", which in `allowed_origins` stands for all its subdomains.
bool parse_origin(std::string_view text, WsOrigin& origin);
// "*.example.org" matches all hosts below example.org, and not example.org itself.
bool host_matches(std::string_view pattern, std::string_view host);

struct WsHandshakeRules {
  bool same_origin = false;
  bool tls = false;  // the listener did TLS: what "same scheme" means
  std::vector<WsOrigin> allowed_origins;
  bool compression = false;
  std::map<std::string, std::string> headers;  // added to the 101
  std::vector<std::string> kept_headers;       // of the request, for WsUpgrade; in any case
  std::vector<std::string> kept_cookies;       // by name; of use where kept_headers lacks "Cookie"
  // True if a trusted proxy sends the request. The page's origin is then compared with X-Forwarded-Proto and
  // X-Forwarded-Host, because the proxy may have ended TLS. Without X-Forwarded-Proto any scheme is accepted.
  bool proxied = false;
  bool mqtt = false;       // clients may speak MQTT; see WsUpgrade::mqtt
  bool leafnodes = false;  // requests of a path that ends with "/leafnode" are accepted
  bool http_api = false;   // requests that ask for no WebSocket are accepted; see WsUpgrade::http
};

// The most that is kept of a request's headers before the client has logged in.
inline constexpr size_t kMaxKeptHeaders = 16 * 1024;

struct WsUpgrade {
  bool accepted = false;
  std::string response;  // to send; empty: close without a word
  std::string reason;    // for the log when refused
  bool compression = false;
  int server_max_window_bits = 15;  // RFC 7692: what our deflate may use
  bool no_masking = false;
  bool browser = false;         // User-Agent starts with "Mozilla/"
  bool leafnode = false;        // another server asks, by the path
  std::string forwarded_for;    // X-Forwarded-For when it is exactly one valid IP
  std::string forwarded_chain;  // all that X-Forwarded-For says, with commas between its values
  std::string path;
  // It asks for the subprotocol "mqtt" or "mqttv3.1", on whatever path, or its path ends in "/mqtt".
  bool mqtt = false;
  // Those of kept_headers as they came, and a Cookie header for each of kept_cookies; together at most kMaxKeptHeaders bytes.
  std::vector<std::pair<std::string, std::string>> headers;
  // An ordinary request of HTTP, and all bytes that were read of it. The stream passes on further bytes as they are.
  bool http = false;
  std::string request;
  // Not 0: it is refused because its incomplete head of so many bytes exceeds WsScratch::limit_heads().
  size_t excess_head_bytes = 0;
};

// `more` is what the client sent behind the head: it may send nothing before our answer.
WsUpgrade ws_handshake(const HttpHead& head, std::string_view more, const WsHandshakeRules& rules);
// The same for a request that asks for no WebSocket. Its origin is not checked.
WsUpgrade http_request(const HttpHead& head, const WsHandshakeRules& rules);
// Why the page that sends the request may not do so; nothing: it may, or no page sends it.
std::optional<std::string> origin_fault(const HttpHead& head, const WsHandshakeRules& rules);
// The answer to a refused request. `reason` is for the log.
WsUpgrade ws_refusal(int status, std::string reason);
// base64(SHA1(key + the GUID of RFC 6455))
std::string ws_accept_key(std::string_view key);
// True for names a `headers` block may not set: Host, Content-Length, Connection, Upgrade,
// Nats-No-Masking, Sec-WebSocket-*.
bool ws_reserved_header(std::string_view name);

}  // namespace pipit::net
