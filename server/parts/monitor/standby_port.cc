#include "server/parts/monitor/standby_port.h"

#include <cerrno>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "server/broker/broker.h"
#include "server/ingress/protected_mode.h"
#include "server/parts/monitor/metrics.h"
#include "server/parts/monitor/page_access.h"
#include "server/parts/monitor/page_text.h"
#include "transport/http/response_writer.h"
#include "transport/loop.h"
#include "transport/platform/socket.h"

namespace pipit {
namespace {

constexpr size_t kMaxDeferredRequests = 256;

// The head refers to `buffer`. `filled` counts the bytes that were read.
std::optional<net::HttpHead> await_request_head(int socket, std::string& buffer, size_t& filled) {
  buffer.resize(net::kMaxHttpHead);
  for (const int64_t until_ns = net::Loop::now_ns() + kNsPerSecond;
       net::Loop::now_ns() < until_ns;) {
    net::wait_for_socket(socket, net::Ready::to_read, -1, 100);
    const ptrdiff_t size =
        net::receive_bytes(socket, std::as_writable_bytes(std::span(buffer)).subspan(filled));
    if (size == -EAGAIN) continue;
    if (size <= 0) break;
    filled += static_cast<size_t>(size);
    net::HttpHead head;
    size_t head_size = 0;
    const net::HttpParse parsed = net::parse_http_head(
        {buffer.data(), filled}, head, head_size, net::HttpBody::allowed, net::HttpSyntax::lenient);
    if (parsed == net::HttpParse::done) return head;
    if (parsed != net::HttpParse::need_more) break;
  }
  return std::nullopt;
}

std::string standby_response(const Broker& broker, const net::HttpHead& head, const Hangs& hangs,
                             bool is_closed) {
  const auto respond = [&head](int status, std::string_view type, std::string_view body) {
    return net::response_head(status, "Connection: close\r\n", type, body.size())
        .append(head.method == "HEAD" ? std::string_view() : body);
  };
  if (is_closed && !head.path().ends_with("/healthz"))
    return respond(403, net::kPlainTextType, protection_text(broker.options, kPageClient) + '\n');
  if (head.path().ends_with("/healthz") && !hangs.has_stuck_reactor() && !broker.lame_duck)
    return respond(200, "application/json", R"({"status":"ok"})");
  if (head.path().ends_with("/metrics") &&
      fault_of_monitor_request(broker.settings()->options, head, true).empty()) {
    PageText page;
    write_hang_metrics(page, broker, hangs.reasons);
    return respond(200, kPrometheusText, page.text());
  }
  return respond(503, net::kPlainTextType,
                 "The disk does not respond. Check the disk and the kernel log.\n");
}

}  // namespace

void StandbyPort::use(int listener, std::function<void()> on_deferred) {
  const std::lock_guard lock(mutex_);
  listener_ = listener;
  on_deferred_ = std::move(on_deferred);
}

void StandbyPort::close() {
  use(-1, nullptr);
  for (const Deferred& each : take_deferred()) net::close_socket(each.socket);
}

std::vector<StandbyPort::Deferred> StandbyPort::take_deferred() {
  const std::lock_guard lock(mutex_);
  return std::exchange(deferred_, {});
}

bool StandbyPort::defer(Deferred request) {
  const std::lock_guard lock(mutex_);
  if (listener_ < 0 || deferred_.size() == kMaxDeferredRequests) return false;
  deferred_.push_back(std::move(request));
  on_deferred_();
  return true;
}

bool StandbyPort::answer_one(const Hangs& hangs) {
  std::unique_lock lock(mutex_);
  net::PeerAddress peer;
  const int socket = listener_ < 0 ? -1 : net::accept_connection(listener_, peer);
  if (socket < 0) return false;
  const bool is_closed = is_monitoring_closed(broker_, listener_, peer);
  lock.unlock();
  net::prepare_stream(socket);
  std::string buffer;
  size_t filled = 0;
  const std::optional<net::HttpHead> head = await_request_head(socket, buffer, filled);
  const bool is_probe =
      head && (head->path().ends_with("/healthz") || head->path().ends_with("/metrics"));
  if (!is_probe && hangs.reasons.empty() &&
      defer({socket, std::move(peer), buffer.substr(0, filled)}))
    return true;
  if (head) {
    std::string text = standby_response(broker_, *head, hangs, is_closed);
    const iovec part{text.data(), text.size()};
    net::send_parts(socket, {&part, 1});  // a new socket has room for these few kilobytes
  }
  net::close_socket(socket);
  return true;
}

}  // namespace pipit
