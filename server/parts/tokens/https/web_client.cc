#include "server/parts/tokens/https/web_client.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "server/dial/secure_socket.h"
#include "transport/http/response_parser.h"
#include "transport/tls/tls_session.h"

namespace pipit::web {
namespace {

using Clock = std::chrono::steady_clock;

constexpr const char* kWhere = "WebClient::get";
constexpr int kFound = 200, kNotFound = 404;
// The certificate files are read again after this time.
constexpr std::chrono::minutes kTrustLasts{10};

Error failed(Errc code, const WebAddress& address, std::string_view why) {
  return {code, 0, kWhere, address.shown() + ": " + std::string(why)};
}

Error broken(const SecureSocket& channel, const WebAddress& address, std::string_view why) {
  return failed(channel.timed_out() ? Errc::timeout : Errc::io, address, why);
}

}  // namespace

Result<std::shared_ptr<const net::TlsContext>> load_client_tls(
    const std::string& ca_file, const TlsCertificate& own,
    const net::TlsContext::PlaceOf& place_of) {
  net::TlsContext::ClientOptions client;
  client.place_of = place_of;
  if (!own.cert_file.empty()) client.policy.certificates = {own};
  return net::TlsContext::load_client(ca_file, client);
}

WebClient::WebClient(Settings settings) : settings_(std::move(settings)) {}

void WebClient::cancel() { cancelled_.set(); }

Result<std::string> WebClient::get(const WebAddress& address) {
  const Clock::time_point deadline = Clock::now() + std::chrono::nanoseconds(settings_.timeout_ns);
  WebAddress at = address;
  for (int redirects = 0; redirects <= kMaxRedirects; ++redirects) {
    std::string redirect;
    Result<std::string> found = try_get(at, deadline, redirect);
    if (found.ok() || redirect.empty()) return found;
    const Result<WebAddress> next = resolve_web_address(at, redirect);
    if (!next.ok()) return found;
    if (!next.value().same_origin(address))
      return failed(Errc::io, address,
                    "it redirects to " + next.value().origin() +
                        ", and only redirects to the same host and port are followed");
    at = next.value();
  }
  return failed(Errc::io, address, "too many redirects");
}

Result<std::string> WebClient::try_get(const WebAddress& address, Clock::time_point deadline,
                                       std::string& redirect) {
  SecureSocket channel(deadline, cancelled_.descriptor(), failed_);
  if (std::string why = channel.find_host(address.host, address.port); !why.empty())
    return broken(channel, address, why);
  if (std::string why = channel.connect_to_host(); !why.empty())
    return broken(channel, address, why);
  std::optional<Error> first;
  do {
    Result<std::string> found = exchange(channel, address, redirect);
    if (found.ok() || !redirect.empty()) return found;
    failed_.add(channel.address());
    // "Not found" and "too large" are answers about the document.
    if (found.error().code != Errc::io && found.error().code != Errc::timeout) return found;
    if (!first) first = found.take_error();
  } while (Clock::now() < deadline && channel.has_next_address() &&
           channel.connect_to_host().empty());
  return *first;
}

Result<std::string> WebClient::exchange(SecureSocket& channel, const WebAddress& address,
                                        std::string& redirect) {
  if (address.secure) {
    auto trust = context();
    if (!trust.ok()) return failed(Errc::io, address, trust.error().text);
    if (std::string why = channel.secure(std::move(trust).value(), address.host); !why.empty())
      return broken(channel, address, why);
  }
  const std::string origin = address.origin();
  const std::string host = origin.substr(origin.find("://") + 3);
  if (std::string why = channel.send_all("GET " + address.path + " HTTP/1.1\r\nHost: " + host +
                                         "\r\nUser-Agent: pipit\r\nAccept: */*\r\n"
                                         "Accept-Encoding: identity\r\nConnection: close\r\n\r\n");
      !why.empty())
    return broken(channel, address, why);

  using State = net::HttpResponseParser::State;
  net::HttpResponseParser answer(settings_.max_size);
  State state = State::more;
  while (state == State::more) {
    std::string bytes;
    if (std::string why = channel.receive(bytes); !why.empty())
      return broken(channel, address, why);
    state = bytes.empty() ? answer.end() : answer.parse(bytes);
  }
  if (state == State::failed)
    return failed(answer.too_large() ? Errc::exhausted : Errc::io, address, answer.error());
  if (answer.status() == kFound) return answer.take_body();
  if (answer.status() / 100 == 3) redirect = answer.field("Location");
  return failed(answer.status() == kNotFound ? Errc::not_found : Errc::io, address,
                "the status is " + std::to_string(answer.status()));
}

Result<std::shared_ptr<const net::TlsContext>> WebClient::context() {
  const std::lock_guard lock(mutex_);
  const Clock::time_point now = Clock::now();
  if (context_ != nullptr && now - loaded_ < kTrustLasts) return context_;
  auto loaded = load_client_tls(settings_.ca_file, settings_.certificate);
  if (!loaded.ok()) return loaded;
  context_ = loaded.value();
  loaded_ = now;
  return context_;
}

}  // namespace pipit::web
