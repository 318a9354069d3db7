#include "transport/websocket/ws_handshake.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include "protocol/base64.h"
#include "transport/http/response_writer.h"
#include "transport/platform/address.h"
#include "transport/websocket/sha1.h"
#include "transport/websocket/ws_deflate.h"

namespace pipit::net {
namespace {

constexpr std::string_view kGuid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

// Cuts the part before `separator` off `text`.
std::string_view take_until(std::string_view& text, char separator) {
  size_t end = text.find(separator);
  std::string_view part = text.substr(0, end);
  text = end == std::string_view::npos ? std::string_view() : text.substr(end + 1);
  return part;
}

std::optional<int> number(std::string_view digits, int most) {
  int value = 0;
  auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (error != std::errc() || end != digits.data() + digits.size()) return std::nullopt;
  if (digits.front() == '-' || value > most) return std::nullopt;
  return value;
}

// "host", "host:port", "[v6]", "[v6]:port".
bool parse_host(std::string_view text, int default_port, std::string& host, int& port) {
  size_t colon = text.rfind(':');
  size_t bracket = text.rfind(']');
  port = default_port;
  if (colon != std::string_view::npos && (bracket == std::string_view::npos || colon > bracket)) {
    auto value = number(text.substr(colon + 1), 65535);
    if (!value) return false;
    port = *value;
    text = text.substr(0, colon);
  }
  if (bracket != std::string_view::npos) {
    if (text.front() != '[' || text.back() != ']') return false;
    text = text.substr(1, text.size() - 2);
  } else if (text.find(':') != std::string_view::npos) {
    return false;
  }
  host = lowered(text);
  return !host.empty();
}

// For the log: no longer than an address is.
std::string quoted_origin(std::string_view text) {
  constexpr size_t kLongest = 256;
  return "'" + std::string(text.substr(0, kLongest)) + (text.size() > kLongest ? "...'" : "'");
}

// How the browser addressed this server.
struct Reached {
  std::string_view scheme, host;
};

Reached how_reached(const HttpHead& head, const WsHandshakeRules& rules,
                    std::string_view scheme_of_page) {
  Reached reached{rules.tls ? "https" : "http", head.field("Host").value_or("")};
  if (!rules.proxied) return reached;
  // Of several proxies the first one has seen the browser's request. Scripts of a page cannot set these headers.
  const auto first = [&head](std::string_view name) {
    std::string_view values = head.field(name).value_or("");
    return trim(take_until(values, ','));
  };
  const std::string_view scheme = first("X-Forwarded-Proto");
  if (scheme.empty())
    reached.scheme = scheme_of_page == "https" ? "https" : "http";
  else
    reached.scheme = equals_ignoring_case(scheme, "https") || equals_ignoring_case(scheme, "wss")
                         ? "https"
                         : "http";
  if (const std::string_view host = first("X-Forwarded-Host"); !host.empty()) reached.host = host;
  return reached;
}

// The server_max_window_bits of one offer of permessage-deflate (RFC 7692, 7.1), or 0 if it has none. Nothing:
// the offer is malformed, or asks for what zlib cannot do, and has to be declined.
std::optional<int> window_of_offer(std::string_view parameters) {
  bool server_takeover = false, client_takeover = false, client_bits = false;
  int server_bits = 0;  // 0: not asked for
  auto once = [](bool& seen) { return !std::exchange(seen, true); };
  while (!parameters.empty()) {
    std::string_view value = take_until(parameters, ';');
    bool valued = value.find('=') != std::string_view::npos;
    std::string_view name = trim(take_until(value, '='));
    value = trim(value);
    if (value.size() >= 2 && value.front() == '"' && value.back() == '"')
      value = value.substr(1, value.size() - 2);
    int bits = 0;  // 8 to 15, or 0
    if (valued && !value.empty() && value.front() != '0') bits = number(value, 15).value_or(0);
    if (bits < 8) bits = 0;
    if (equals_ignoring_case(name, "server_no_context_takeover")) {
      if (valued || !once(server_takeover)) return std::nullopt;
    } else if (equals_ignoring_case(name, "client_no_context_takeover")) {
      if (valued || !once(client_takeover)) return std::nullopt;
    } else if (equals_ignoring_case(name, "client_max_window_bits")) {
      if ((valued && bits == 0) || !once(client_bits)) return std::nullopt;
    } else if (equals_ignoring_case(name, "server_max_window_bits")) {
      if (bits == 0 || server_bits != 0) return std::nullopt;
      server_bits = bits;
    } else {
      return std::nullopt;
    }
  }
  if (server_bits != 0 && server_bits < kMinWindowBits) return std::nullopt;
  return server_bits;
}

// The first offer that we can keep.
std::optional<int> negotiated_window(const HttpHead& head) {
  for (const auto& [name, value] : head.fields) {
    if (!equals_ignoring_case(name, "Sec-WebSocket-Extensions")) continue;
    for (std::string_view rest = value; !rest.empty();) {
      std::string_view offer = take_until(rest, ',');
      if (!equals_ignoring_case(trim(take_until(offer, ';')), "permessage-deflate")) continue;
      if (auto window = window_of_offer(offer)) return window;
    }
  }
  return std::nullopt;
}

// Apps have schemes of their own, such as "capacitor" and "tauri". No page has an origin with one of the others here.
bool is_scheme_of_pages(std::string_view scheme) {
  constexpr std::array<std::string_view, 7> kOthers = {"",    "file", "ftp", "nats",
                                                       "tls", "ws",   "wss"};
  return scheme.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789+-.") ==
             std::string_view::npos &&
         std::ranges::find(kOthers, scheme) == kOthers.end();
}

bool is_ip(const std::string& text) { return !parse_ip(text).empty(); }

// False: they are too large.
bool keep_headers(const HttpHead& head, const WsHandshakeRules& rules, WsUpgrade& result) {
  size_t kept = 0;
  const auto keep = [&](std::string_view name, std::string_view value) {
    kept += name.size() + value.size();
    if (kept <= kMaxKeptHeaders) result.headers.emplace_back(name, value);
  };
  for (const auto& [name, value] : head.fields) {
    if (std::ranges::any_of(rules.kept_headers, [field = name](const std::string& wanted) {
          return equals_ignoring_case(field, wanted);
        })) {
      keep(name, value);
    } else if (equals_ignoring_case(name, "Cookie")) {
      // The quotes preserve blanks at the ends of a value.
      for (const std::string& cookie : rules.kept_cookies)
        if (const std::optional<std::string_view> found = cookie_in(value, cookie))
          keep(name, cookie + "=\"" + std::string(*found) + '"');
    }
  }
  return kept <= kMaxKeptHeaders;
}

void know_forwarded(const HttpHead& head, WsUpgrade& result) {
  std::string client(head.field("X-Forwarded-For").value_or(""));
  if (is_ip(client)) result.forwarded_for = std::move(client);
  for (const auto& [name, value] : head.fields)
    if (equals_ignoring_case(name, "X-Forwarded-For"))
      result.forwarded_chain.append(result.forwarded_chain.empty() ? "" : ",").append(value);
}

}  // namespace

bool host_matches(std::string_view pattern, std::string_view host) {
  if (pattern.size() <= 2 || !pattern.starts_with("*.")) return pattern == host;
  return host.size() >= pattern.size() && host.ends_with(pattern.substr(1));
}

std::optional<std::string> origin_fault(const HttpHead& head, const WsHandshakeRules& rules) {
  if (!rules.same_origin && rules.allowed_origins.empty()) return std::nullopt;
  std::string_view text = head.field("Origin").value_or("");
  if (text.empty()) text = head.field("Sec-WebSocket-Origin").value_or("");
  // No browser speaks there: it could claim any origin.
  if (text.empty()) return std::nullopt;
  WsOrigin origin;
  if (!parse_origin(text, origin)) return "invalid origin " + quoted_origin(text);
  const std::string named = quoted_origin(text);
  if (rules.same_origin) {
    const Reached reached = how_reached(head, rules, origin.scheme);
    std::string host;
    int port = 0;
    if (!parse_host(reached.host, reached.scheme == "https" ? 443 : 80, host, port) ||
        origin.host != host || origin.port != port || origin.scheme != reached.scheme) {
      return "not same origin: " + named + " asks for " +
             quoted_origin(std::string(reached.scheme).append("://").append(reached.host));
    }
  }
  bool listed = std::ranges::any_of(rules.allowed_origins, [&](const WsOrigin& allowed) {
    return allowed.scheme == origin.scheme && host_matches(allowed.host, origin.host) &&
           allowed.port == origin.port;
  });
  if (!listed && !rules.allowed_origins.empty()) return "not in the allowed list: " + named;
  return std::nullopt;
}

bool parse_origin(std::string_view text, WsOrigin& origin) {
  size_t colon = text.find("://");
  if (colon == std::string_view::npos) return false;
  origin.scheme = lowered(text.substr(0, colon));
  if (!is_scheme_of_pages(origin.scheme)) return false;
  std::string_view rest = text.substr(colon + 3);
  if (rest.find_first_of("?#@ \t") != std::string_view::npos) return false;
  return parse_host(rest.substr(0, rest.find('/')), origin.scheme == "https" ? 443 : 80,
                    origin.host, origin.port);
}

WsUpgrade ws_refusal(int status, std::string reason) {
  WsUpgrade result;
  result.reason = std::move(reason);
  const std::string body = std::string(status_text(status).substr(4)) + '\n';  // the reason phrase
  constexpr std::string_view kHeaders =
      "Sec-Websocket-Version: 13\r\nX-Content-Type-Options: nosniff\r\nConnection: close\r\n";
  result.response = response_head(status, kHeaders, kPlainTextType, body.size()) + body;
  return result;
}

std::string ws_accept_key(std::string_view key) {
  return proto::base64_encode(sha1(std::string(key).append(kGuid)));
}

bool ws_reserved_header(std::string_view name) {
  constexpr std::string_view kPrefix = "sec-websocket-";
  static constexpr std::array<std::string_view, 5> kNames = {"host", "content-length", "connection",
                                                             "upgrade", "nats-no-masking"};
  std::string text = lowered(name);
  return text.starts_with(kPrefix) || std::ranges::find(kNames, text) != kNames.end();
}

WsUpgrade http_request(const HttpHead& head, const WsHandshakeRules& rules) {
  WsUpgrade result;
  if (!keep_headers(head, rules, result))
    return ws_refusal(431, "cookies and headers for the login are larger than 16 KiB");
  know_forwarded(head, result);
  result.accepted = result.http = true;
  result.path = head.path();
  return result;
}

WsUpgrade ws_handshake(const HttpHead& head, std::string_view more, const WsHandshakeRules& rules) {
  std::string_view path = head.path();
  if (path.ends_with("/mqtt") && !rules.mqtt)
    return ws_refusal(404, "mqtt websocket endpoint not enabled");
  if (head.method != "GET") return ws_refusal(405, "request method must be GET");
  auto bad = [](std::string_view reason) { return ws_refusal(400, std::string(reason)); };
  if (head.field("Host").value_or("").empty()) return bad("'Host' missing in request");
  if (!head.has_token("Upgrade", "websocket")) return bad("invalid value for header 'Upgrade'");
  if (!head.has_token("Connection", "Upgrade")) return bad("invalid value for header 'Connection'");
  std::string_view key = head.field("Sec-WebSocket-Key").value_or("");
  if (key.empty()) return bad("key missing");
  std::string_view subprotocol;
  for (const std::string_view known : {"mqtt", "mqttv3.1"})
    if (subprotocol.empty() && head.has_token("Sec-WebSocket-Protocol", known)) subprotocol = known;
  const bool is_mqtt = rules.mqtt && (!subprotocol.empty() || path.ends_with("/mqtt"));
  // Mosquitto does not check the length, and some MQTT clients send a longer key than RFC 6455 allows.
  auto nonce = proto::base64_decode(key);
  if (!nonce || (nonce->size() != 16 && !is_mqtt)) return bad("invalid websocket key");
  if (!head.has_token("Sec-WebSocket-Version", "13")) return bad("invalid version");
  if (auto fault = origin_fault(head, rules))
    return ws_refusal(403, "origin not allowed: " + *fault);

  WsUpgrade result;
  if (!more.empty()) {
    result.reason = "client sent data before handshake is complete";
    return result;
  }
  if (!keep_headers(head, rules, result))
    return ws_refusal(431, "cookies and headers for the login are larger than 16 KiB");
  result.accepted = true;
  result.path = path;
  result.mqtt = is_mqtt;
  result.no_masking = head.field("Nats-No-Masking") == "true";
  result.browser = head.field("User-Agent").value_or("").starts_with("Mozilla/");
  know_forwarded(head, result);

  result.response =
      status_line(101) + "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ";
  result.response += ws_accept_key(key) + "\r\n";
  // Browsers refuse an answer with a subprotocol that they have not asked for.
  if (result.mqtt && !subprotocol.empty())
    result.response.append("Sec-WebSocket-Protocol: ").append(subprotocol).append("\r\n");
  std::optional<int> window;
  if (kDeflateBuilt && rules.compression) window = negotiated_window(head);
  if (window) {
    result.compression = true;
    if (*window != 0) result.server_max_window_bits = *window;
    result.response +=
        "Sec-WebSocket-Extensions: permessage-deflate; server_no_context_takeover; "
        "client_no_context_takeover";
    if (*window != 0) result.response += "; server_max_window_bits=" + std::to_string(*window);
    result.response += "\r\n";
  }
  if (result.no_masking) result.response += "Nats-No-Masking: true\r\n";
  for (const auto& [name, value] : rules.headers)
    result.response.append(name).append(": ").append(value).append("\r\n");
  result.response += "\r\n";
  result.leafnode = path.ends_with("/leafnode");
  if (result.leafnode && !rules.leafnodes) {  // as nats-server, which says yes, and hangs up
    result.accepted = false;
    result.reason = "leafnode websocket endpoint not enabled";
  }
  return result;
}

}  // namespace pipit::net
