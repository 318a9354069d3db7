#include "server/dial/dialer.h"

#include <array>
#include <chrono>
#include <optional>
#include <span>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/base64.h"
#include "server/address/host_port.h"
#include "server/config/config_tls.h"
#include "server/crypto/identity.h"
#include "server/dial/secure_socket.h"
#include "transport/http/response_parser.h"
#include "transport/platform/socket.h"
#include "transport/tcp_stream.h"
#include "transport/tls/tls_certificate.h"
#include "transport/tls/tls_context.h"
#include "transport/websocket/ws_handshake.h"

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

// Error messages name the peer by its role.
const char* by_role(const Dialed& dialed, const char* of_hub, const char* of_server) {
  return dialed.as_leaf ? of_hub : of_server;
}
std::string other_side(const Dialed& dialed) { return by_role(dialed, "the hub", "the server"); }

// Appends the received bytes to `out`, without WebSocket framing. Returns an error text, or an
// empty string.
std::string receive(SecureSocket& socket, Dialed& dialed, std::string& out) {
  std::string bytes;
  if (std::string fault = socket.receive(bytes); !fault.empty()) return fault;
  if (bytes.empty()) return other_side(dialed) + " has closed the connection";
  if (dialed.websocket) {
    dialed.websocket->read(bytes);
    if (dialed.websocket->ended()) return other_side(dialed) + " has closed the WebSocket";
  }
  out += bytes;
  return {};
}

// Reads the first line into `line`, and what follows it into `dialed.read_already`.
std::string read_first_line(SecureSocket& socket, Dialed& dialed, std::string& line) {
  std::string& rest = dialed.read_already;
  while (true) {
    if (const size_t end = rest.find('\n'); end != rest.npos) {
      line = rest.substr(0, end);
      rest.erase(0, end + 1);
      return {};
    }
    const size_t unanswered = dialed.websocket ? dialed.websocket->answer().size() : 0;
    if (rest.size() + unanswered > kMaxFirstLine) return "attempted to connect to wrong port";
    if (std::string fault = receive(socket, dialed, rest); !fault.empty())
      return socket.timed_out() ? by_role(dialed, "timed out waiting for the hub's leaf node INFO",
                                          "timed out waiting for INFO")
                                : fault;
  }
}

// Sends `request` and reads the head of its response. Returns an error, or nothing.
std::string exchange_http(SecureSocket& socket, Dialed& dialed, std::string_view request,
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

// Has the proxy connect to the other server.
std::string pass_proxy(SecureSocket& socket, const LeafProxy& proxy, Dialed& dialed) {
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
  if (socket.timed_out()) return "timed out waiting for the proxy";
  if (!fault.empty()) return "proxy: " + fault;
  if (response.status() != 200) return "the proxy refuses the connection: " + response.first_line();
  dialed.read_already = response.rest();
  return {};
}

std::string upgrade(SecureSocket& socket, bool compresses, Dialed& dialed) {
  const LeafUrl& url = dialed.url;
  std::array<uint8_t, 16> random{};
  fill_random(random.data(), random.size());
  const std::string key = proto::base64_encode(random);
  const std::string target =
      url.path + by_role(dialed, url.path.ends_with('/') ? "leafnode" : "/leafnode", "") +
      url.query;
  const std::string refused =
      by_role(dialed, "the leaf node WebSocket upgrade failed: ", "the WebSocket upgrade failed: ");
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
    return response.error().empty() ? fault : refused + fault;
  if (response.status() != 101 || response.field("Sec-WebSocket-Accept") != net::ws_accept_key(key))
    return refused + response.first_line();
  dialed.websocket.emplace();
  const std::string answer = proto::lowered(response.field("Sec-WebSocket-Extensions"));
  if (compresses && answer.find("permessage-deflate") != answer.npos) {
    if (answer.find("server_no_context_takeover") == answer.npos)
      return other_side(dialed) + " does not support compression without context takeover";
    dialed.websocket->compress();
  }
  std::string rest = response.rest();
  dialed.websocket->read(rest);
  dialed.read_already = std::move(rest);
  return {};
}

// Returns nullopt unless `line` is an INFO from the right kind of port.
std::optional<proto::LeafInfo> as_info(std::string_view line, bool as_leaf) {
  if (proto::lowered(line.substr(0, 5)) != "info ") return std::nullopt;
  std::optional<proto::LeafInfo> info = proto::read_leaf_info(proto::trimmed(line.substr(5)));
  if (!info) return std::nullopt;
  // Client, leaf node and route ports all send an INFO.
  const bool for_leaves = info->info_on_connect || !info->leaf_urls.empty();
  return for_leaves == as_leaf && (!as_leaf || info->client_id != 0) ? info : std::nullopt;
}

// TLS begins after the first INFO, or before it with `handshake_first`.
std::string begin_tls(SecureSocket& socket, Dialed& dialed, const LeafTls& tls) {
  auto context = load_hub_tls(tls);
  if (!context.ok()) return context.error().text;
  socket.extend(within(tls.timeout_ns));
  std::string fault = socket.secure(std::move(context).value(), dialed.url.tls_host());
  if (fault.empty()) return {};
  dialed.was_hung_up = !socket.tls_failed();
  return "TLS handshake error: " + (socket.timed_out() ? "timed out" : fault);
}

// Runs the handshake between the TCP connect, which started at `begin`, and the login. Returns an
// error text, or an empty string.
std::string greet(SecureSocket& socket, const DialSettings& settings, Dialed& dialed,
                  std::string_view early, bool by_proxy, TimedSocket::Clock::time_point begin) {
  const LeafUrl& url = dialed.url;
  if (by_proxy)
    if (std::string fault = pass_proxy(socket, settings.proxy, dialed); !fault.empty())
      return fault;
  const bool first =
      url.websocket ? url.secure : settings.tls.enabled && settings.tls.handshake_first;
  dialed.connect_ns = std::chrono::nanoseconds(TimedSocket::Clock::now() - begin).count();
  if (first)
    if (std::string fault = begin_tls(socket, dialed, settings.tls); !fault.empty()) return fault;
  socket.extend(within(settings.first_info_timeout_ns));
  if (!early.empty())
    if (std::string fault = socket.send_all(early); !fault.empty()) return fault;
  if (url.websocket)
    if (std::string fault = upgrade(socket, settings.ws_compression, dialed); !fault.empty())
      return fault;
  std::string line;
  if (std::string fault = read_first_line(socket, dialed, line); !fault.empty()) return fault;
  dialed.connect_ns = std::chrono::nanoseconds(TimedSocket::Clock::now() - begin).count();
  std::optional<proto::LeafInfo> info = as_info(line, dialed.as_leaf);
  if (!info) return "attempted to connect to wrong port";
  dialed.info = std::move(*info);
  if (url.websocket) return {};
  const bool secure = dialed.info.tls_required || url.secure || settings.tls.enabled;
  if (secure && !early.empty()) return other_side(dialed) + " now requires TLS";
  if (secure && !first && !dialed.as_leaf && !dialed.info.tls_required &&
      !dialed.info.tls_available)
    return "the server does not offer TLS";
  // The peer must wait for our reply. An attacker could have injected these plaintext bytes.
  if (secure && !dialed.read_already.empty())
    return other_side(dialed) + " sent unexpected data during the handshake";
  return secure && !first ? begin_tls(socket, dialed, settings.tls) : std::string();
}

std::shared_ptr<Dialed> dial_addresses(SecureSocket& socket, web::FailedAddresses& failed,
                                       const LeafUrl& url, const DialSettings& settings,
                                       std::string_view early) {
  const std::optional<LeafUrl> proxy = parse_proxy_url(settings.proxy.url);
  const LeafUrl& next = proxy ? *proxy : url;
  std::string fault;
  if (next.unix_path.empty())
    fault = socket.find_host(next.host, next.port);
  else
    socket.use_unix_path(next.unix_path);
  std::shared_ptr<Dialed> first;
  while (true) {
    auto dialed = std::make_shared<Dialed>();
    dialed->url = url;
    dialed->as_leaf = settings.as_leaf;
    const TimedSocket::Clock::time_point begin = TimedSocket::Clock::now();
    if (fault.empty()) {
      socket.extend(within(settings.dial_timeout_ns));
      fault = socket.connect_to_host();
      if (socket.timed_out()) fault = "timed out while connecting";
    }
    const bool is_connected = fault.empty();
    dialed->fault =
        is_connected ? greet(socket, settings, *dialed, early, proxy.has_value(), begin) : fault;
    dialed->timed_out = socket.timed_out();
    if (dialed->fault.empty()) return dialed;
    if (first == nullptr) first = std::move(dialed);
    if (is_connected) failed.add(socket.address());
    // `early` may have a password in the clear, and the next server may require TLS.
    if (!is_connected || !socket.has_next_address() || !early.empty()) return first;
  }
}

}  // namespace

Dialed::~Dialed() {
  if (fd >= 0) net::close_socket(fd);
}

std::unique_ptr<net::ByteStream> Dialed::into_stream(net::Loop& loop, net::TlsScratch& scratch) {
  // With TLS or WebSocket, the buffered bytes are already decoded.
  const bool as_read = session == nullptr && !websocket;
  std::unique_ptr<net::ByteStream> stream =
      std::make_unique<net::TcpStream>(loop, std::exchange(fd, -1), std::move(peer),
                                       as_read ? std::move(read_already) : std::string());
  if (session != nullptr)
    stream = std::make_unique<net::TlsStream>(std::move(stream), std::move(session),
                                              std::move(sealed), scratch);
  if (websocket)
    stream = std::make_unique<net::WsClientStream>(std::move(stream), std::move(*websocket),
                                                   std::move(read_already));
  return stream;
}

void Dialer::cancel() { cancelled_.set(); }

std::shared_ptr<Dialed> Dialer::dial(const LeafUrl& url, const DialSettings& settings,
                                     std::string_view early) {
  SecureSocket socket(within(kNameLookupNs), cancelled_.descriptor(), failed_);
  std::shared_ptr<Dialed> dialed = dial_addresses(socket, failed_, url, settings, early);
  if (!dialed->fault.empty()) return dialed;
  address_ = socket.address();
  SecureSocket::Parts parts = socket.release();
  dialed->fd = parts.fd;
  dialed->session = std::move(parts.session);
  dialed->sealed = std::move(parts.sealed);
  if (dialed->session != nullptr && !settings.tls.insecure && !is_ip_address(url.tls_host())) {
    const auto names = net::parse_certificate_fields(dialed->session->peer().certificate);
    dialed->has_only_common_name = names && names->dns_names.empty();
  }
  dialed->peer = net::peer_of(dialed->fd);
  return dialed;
}

}  // namespace pipit
