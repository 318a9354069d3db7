#include "server/leaf/remotes/hub_dialer.h"

#include <array>
#include <chrono>
#include <optional>
#include <span>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/base64.h"
#include "server/config/config_tls.h"
#include "server/crypto/identity.h"
#include "server/https/host_port.h"
#include "server/https/secure_socket.h"
#include "transport/http/response_parser.h"
#include "transport/platform/socket.h"
#include "transport/tls_certificate.h"
#include "transport/tls_context.h"
#include "transport/ws_handshake.h"

namespace pipit {
namespace {

using web::SecureSocket;
using web::TimedSocket;

// A first INFO is some hundred bytes, and longer by the addresses of a large cluster.
constexpr size_t kMaxFirstLine = 64 * 1024;
// glibc waits 5 s for a name server that is down, and asks up to three of them twice.
constexpr int64_t kNameLookupNs = 40'000'000'000;

TimedSocket::Clock::time_point within(int64_t ns) {
  return TimedSocket::Clock::now() + std::chrono::nanoseconds(ns);
}

// Appends what the hub has said to `out`, without the frames of a WebSocket. Returns a fault, or nothing.
std::string receive(SecureSocket& socket, DialedHub& dialed, std::string& out) {
  std::string bytes;
  if (std::string fault = socket.receive(bytes); !fault.empty()) return fault;
  if (bytes.empty()) return "the hub has closed the connection";
  if (dialed.websocket) {
    dialed.websocket->read(bytes);
    if (dialed.websocket->ended()) return "the hub has closed the WebSocket";
  }
  out += bytes;
  return {};
}

// Reads the first line into `line`, and what follows it into `dialed.read_already`.
std::string read_first_line(SecureSocket& socket, DialedHub& dialed, std::string& line) {
  std::string& rest = dialed.read_already;
  while (true) {
    if (const size_t end = rest.find('\n'); end != rest.npos) {
      line = rest.substr(0, end);
      rest.erase(0, end + 1);
      return {};
    }
    if (rest.size() > kMaxFirstLine) return "attempted to connect to wrong port";
    if (std::string fault = receive(socket, dialed, rest); !fault.empty())
      return socket.timed_out() ? "no INFO of a leaf node in time" : fault;
  }
}

// Sends `request` and reads the head of its response. Returns an error, or nothing.
std::string exchange_http(SecureSocket& socket, DialedHub& dialed, std::string_view request,
                          net::HttpResponseParser& response) {
  using State = net::HttpResponseParser::State;
  if (std::string error = socket.send_all(request); !error.empty()) return error;
  for (State state = State::more; state == State::more;) {
    std::string bytes;
    if (std::string error = receive(socket, dialed, bytes); !error.empty()) return error;
    state = response.parse(bytes);
  }
  return response.error();
}

// Has the proxy connect to the hub.
std::string pass_proxy(SecureSocket& socket, const LeafProxy& proxy, DialedHub& dialed) {
  socket.extend(within(proxy.timeout_ns));
  const std::string hub = join_host_port(dialed.url.host, dialed.url.port);
  std::string request = "CONNECT " + hub + " HTTP/1.1\r\nHost: " + hub + "\r\n";
  if (!proxy.user.empty()) {
    const std::string who = proxy.user + ":" + proxy.password;
    request +=
        "Proxy-Authorization: Basic " +
        proto::base64_encode(std::span(reinterpret_cast<const uint8_t*>(who.data()), who.size())) +
        "\r\n";
  }
  net::HttpResponseParser response;
  const std::string fault = exchange_http(socket, dialed, request + "\r\n", response);
  if (socket.timed_out()) return "the proxy does not answer in time";
  if (!fault.empty()) return "proxy: " + fault;
  if (response.status() != 200) return "the proxy refuses the connection: " + response.first_line();
  dialed.read_already = response.rest();
  return {};
}

std::string upgrade(SecureSocket& socket, bool compresses, DialedHub& dialed) {
  const LeafUrl& url = dialed.url;
  std::array<uint8_t, 16> random{};
  fill_random(random.data(), random.size());
  const std::string key = proto::base64_encode(random);
  const std::string target =
      url.path + (url.path.ends_with('/') ? "leafnode" : "/leafnode") + url.query;
  const std::string request =
      "GET " + target + " HTTP/1.1\r\nHost: " + join_host_port(url.host, url.port) +
      "\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: " + key +
      "\r\nSec-WebSocket-Version: 13\r\n" +
      (compresses ? "Sec-WebSocket-Extensions: permessage-deflate; server_no_context_takeover; "
                    "client_no_context_takeover\r\n"
                  : "") +
      "\r\n";
  net::HttpResponseParser response;
  if (std::string fault = exchange_http(socket, dialed, request, response); !fault.empty())
    return response.error().empty() ? fault : "no WebSocket for leaf nodes: " + fault;
  if (response.status() != 101 || response.field("Sec-WebSocket-Accept") != net::ws_accept_key(key))
    return "no WebSocket for leaf nodes: " + response.first_line();
  dialed.websocket.emplace();
  const std::string answer = proto::lowered(response.field("Sec-WebSocket-Extensions"));
  if (compresses && answer.find("permessage-deflate") != answer.npos) {
    if (answer.find("server_no_context_takeover") == answer.npos)
      return "the hub does not agree to compress each message alone";
    dialed.websocket->compress();
  }
  std::string rest = response.rest();
  dialed.websocket->read(rest);
  dialed.read_already = std::move(rest);
  return {};
}

// Returns nothing if `line` is no INFO of a leaf node port.
std::optional<proto::LeafInfo> as_leaf_info(std::string_view line) {
  if (proto::lowered(line.substr(0, 5)) != "info ") return std::nullopt;
  std::optional<proto::LeafInfo> info = proto::read_leaf_info(proto::trimmed(line.substr(5)));
  // Ports for clients and for routes say INFO, too.
  if (info && (info->client_id == 0 || (!info->info_on_connect && info->leaf_urls.empty())))
    return std::nullopt;
  return info;
}

// TLS begins after the first INFO, or before it with `handshake_first`.
std::string begin_tls(SecureSocket& socket, DialedHub& dialed, const LeafTls& tls) {
  auto context = load_hub_tls(tls);
  if (!context.ok()) return context.error().text;
  socket.extend(within(tls.timeout_ns));
  std::string fault = socket.secure(std::move(context).value(), dialed.url.tls_host());
  if (fault.empty()) return {};
  dialed.was_hung_up = fault.find("certificate") == fault.npos;
  return "TLS handshake error: " + (socket.timed_out() ? "it takes too long" : fault);
}

// Up to the point where this side has to say who it is. Returns a fault, or nothing.
std::string greet(SecureSocket& socket, const LeafRemote& remote, DialedHub& dialed,
                  int64_t dial_timeout_ns, std::string_view early) {
  const LeafUrl& url = dialed.url;
  const std::optional<LeafUrl> proxy = parse_proxy_url(remote.proxy.url);
  const LeafUrl& next = proxy ? *proxy : url;
  if (std::string fault = socket.find_host(next.host, next.port); !fault.empty()) return fault;
  const TimedSocket::Clock::time_point begin = TimedSocket::Clock::now();
  socket.extend(within(dial_timeout_ns));
  if (std::string fault = socket.connect_to_host(); !fault.empty())
    return socket.timed_out() ? "no connection in time" : fault;
  if (proxy)
    if (std::string fault = pass_proxy(socket, remote.proxy, dialed); !fault.empty()) return fault;
  const bool first = url.websocket ? url.secure : remote.tls.enabled && remote.tls.handshake_first;
  dialed.connect_ns = std::chrono::nanoseconds(TimedSocket::Clock::now() - begin).count();
  if (first)
    if (std::string fault = begin_tls(socket, dialed, remote.tls); !fault.empty()) return fault;
  socket.extend(within(remote.first_info_timeout_ns));
  if (!early.empty())
    if (std::string fault = socket.send_all(early); !fault.empty()) return fault;
  if (url.websocket)
    if (std::string fault = upgrade(socket, remote.ws_compression, dialed); !fault.empty())
      return fault;
  std::string line;
  if (std::string fault = read_first_line(socket, dialed, line); !fault.empty()) return fault;
  dialed.connect_ns = std::chrono::nanoseconds(TimedSocket::Clock::now() - begin).count();
  std::optional<proto::LeafInfo> info = as_leaf_info(line);
  if (!info) return "attempted to connect to wrong port";
  dialed.info = std::move(*info);
  if (url.websocket) return {};
  const bool secure = dialed.info.tls_required || url.secure || remote.tls.enabled;
  if (secure && !early.empty()) return "the hub asks for TLS now";
  // Nothing is due before this side has answered. In the clear it could be anybody's word.
  if (secure && !dialed.read_already.empty()) return "the hub speaks out of turn";
  return secure && !first ? begin_tls(socket, dialed, remote.tls) : std::string();
}

}  // namespace

DialedHub::~DialedHub() {
  if (fd >= 0) net::close_socket(fd);
}

void HubDialer::cancel() { cancelled_.set(); }

std::shared_ptr<DialedHub> HubDialer::dial(const LeafUrl& url, const LeafRemote& remote,
                                           int64_t dial_timeout_ns, std::string_view early) {
  auto dialed = std::make_shared<DialedHub>();
  dialed->url = url;
  SecureSocket socket(within(kNameLookupNs), cancelled_.descriptor());
  dialed->fault = greet(socket, remote, *dialed, dial_timeout_ns, early);
  if (!dialed->fault.empty()) return dialed;
  SecureSocket::Parts parts = socket.release();
  dialed->fd = parts.fd;
  dialed->session = std::move(parts.session);
  dialed->sealed = std::move(parts.sealed);
  if (dialed->session != nullptr && !remote.tls.insecure && !is_ip_address(url.tls_host())) {
    const auto names = net::parse_certificate_fields(dialed->session->peer().certificate);
    dialed->has_only_common_name = names && names->dns_names.empty();
  }
  dialed->peer = net::peer_of(dialed->fd);
  return dialed;
}

}  // namespace pipit
