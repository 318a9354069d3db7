#include "server/nats/connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "protocol/quote.h"
#include "protocol/to_size.h"
#include "protocol/writer.h"
#include "server/auth/callout/callout_client.h"
#include "server/broker/backpressure/slow_consumer.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/config/config.h"
#include "server/crypto/identity.h"
#include "server/nats/connection_slow.h"
#include "server/nats/trace.h"

namespace pipit {
namespace {

constexpr uint8_t kRefusalsSaid = 16;
constexpr size_t kPrefetchAhead = 192;
// Proxies cut a WebSocket that is silent for a minute (nginx, HAProxy) or for 30 s.
constexpr int64_t kWebsocketPingNs = 25 * kNsPerSecond;

bool is_http_request(std::string_view bytes) {
  return bytes.substr(0, bytes.find('\n')).find(" HTTP/1.") != std::string_view::npos;
}

}  // namespace

RemoteEndpoint& Connection::accept(Reactor& reactor, Accepted accepted) {
  return open<Connection>(reactor, std::move(accepted));
}

Connection::Connection(Reactor& reactor, uint32_t slot, Accepted&& accepted)
    : SocketEndpoint(reactor, slot, std::move(accepted)),
      parser_(reactor.settings().options.max_control_line,
              connect_line_limit(reactor.settings().options)),
      liveness_timer_(*this, &Connection::on_liveness_timer) {
  wants_.echo = true;
}

Connection::~Connection() {
  reactor_.timers().cancel(liveness_timer_);
  if (late_ != nullptr) reactor_.timers().cancel(late_->timer);
}

size_t Connection::parse(std::string_view& bytes) {
  while (may_parse() && !bytes.empty()) {
    // Before CONNECT the first byte decides, whatever would follow (nats-server does the same).
    if (admission_.awaits_login() && parser_.between_operations() &&
        (bytes.front() | 0x20) != 'c') {
      if (admission_.has_default_user()) {
        admission_.log_in({}, false);
      } else if (is_http_request(bytes)) {
        say_unexpected(bytes);
        reject(proto::CloseReason::auth_violation, proto::err::kAuthorization);
      } else {
        admission_.deny();
      }
      if (!may_parse()) break;
    }
    if (admission_.paces() && !has_turn(bytes)) [[unlikely]]
      break;
    const std::string_view operation = bytes;
    const proto::Event event = parser_.next(bytes);
    if (event == proto::Event::pub) [[likely]] {
      on_publish(false);
      continue;
    }
    if (event == proto::Event::need_more) break;
    if (event == proto::Event::payload_pending) {
      if (check_publish()) return parser_.operation_size();
      trace_surplus(bytes);
      break;
    }
    if (event == proto::Event::fault && parser_.fault() == proto::Fault::unknown_operation)
        [[unlikely]]
      say_unexpected(operation);
    handle(event);
  }
  return 0;
}

// Most often a browser or a probe on the wrong port. What follows the first word, or the path, may be
// a secret.
void Connection::say_unexpected(std::string_view operation) const {
  constexpr size_t kShownMax = 64;
  const bool http = is_http_request(operation);
  std::string_view shown =
      operation.substr(0, std::min(operation.find_first_of("\r\n"), kShownMax));
  shown = shown.substr(0, shown.find_first_of(http ? "?" : " \t"));
  say(LogLevel::error,
      (http ? "an HTTP request on the port for NATS clients: " : "unknown protocol operation: ") +
          proto::quoted(shown));
}

Delivered Connection::deliver(const router::SubRef& ref, const proto::Message& message,
                              const net::SlabRef& slab, uint64_t origin_cid) {
  SubscriptionRecord* const sub = wanted(ref, message.subject, origin_cid);
  if (sub == nullptr) return Delivered::no;
  const size_t size = message.payload.size();
  const size_t bound =
      proto::msg_line_size(message.subject, sub->sid(), message.reply, message.size_text) + size +
      2;
  if (message.header_size > 0 || size > kInlinePayloadMax ||
      outbound_.pending() + bound > unjudged_max_ || reactor_.tracing()) [[unlikely]]
    return deliver_any(ref, *sub, message, slab, origin_cid);
  char* const begin = outbound_.room(bound, reactor_.chunks());
#ifdef __GNUC__
  // The processor's own prefetcher follows only a few buffers at a time.
  __builtin_prefetch(begin + kPrefetchAhead, 1);
  __builtin_prefetch(begin + kPrefetchAhead + 64, 1);
  __builtin_prefetch(begin + kPrefetchAhead + 128, 1);
#endif
  char* out =
      proto::write_msg_line(begin, message.subject, sub->sid(), message.reply, message.size_text);
  out = proto::put_literal(proto::put_short(out, message.payload), "\r\n");
  outbound_.commit(static_cast<size_t>(out - begin));
  count_out(*sub, message.reply, size);
  given();
  return Delivered::yes;
}

// Also with headers, a large payload, a trace, or for a client that is behind.
[[gnu::noinline]] Delivered Connection::deliver_any(const router::SubRef& ref,
                                                    SubscriptionRecord& sub,
                                                    const proto::Message& message,
                                                    const net::SlabRef& slab, uint64_t origin_cid) {
  const bool with_headers = message.header_size > 0 && wants_.headers;
  // The header block in front, unless it lies elsewhere.
  const bool apart = with_headers && message.block_apart != nullptr;
  const bool is_whole = message.header_size == 0 || (with_headers && !apart);
  const std::string_view payload = is_whole ? message.payload : message.body();
  const size_t size = payload.size() + (apart ? message.header_size : 0);
  // A receiver without headers gets the body only, and its size in our own digits.
  char digits[20];
  std::string_view size_text = message.size_text;
  if (message.header_size > 0 && !with_headers)
    size_text = {digits, static_cast<size_t>(proto::write_uint(digits, size) - digits)};
  const size_t line_bound =
      with_headers ? proto::hmsg_line_size(message.subject, sub.sid(), message.reply,
                                           message.header_size_text, size_text)
                   : proto::msg_line_size(message.subject, sub.sid(), message.reply, size_text);

  Delivered result = Delivered::yes;
  if (outbound_.pending() + line_bound + size + 2 > unjudged_max_) [[unlikely]] {
    if (late_ != nullptr && keep_late(ref, sub, message)) return result;
    result = judge_with(line_bound + size + 2);
    if (result == Delivered::no) return result;
  }

  ChunkPool& chunks = reactor_.chunks();
  const bool copy = outbound_.better_copied(slab, size);
  char* begin = outbound_.room(line_bound + (copy ? size + 2 : 0), chunks);
  char* out =
      with_headers
          ? proto::write_hmsg_line(begin, message.subject, sub.sid(), message.reply,
                                   message.header_size_text, size_text)
          : proto::write_msg_line(begin, message.subject, sub.sid(), message.reply, size_text);
  if (reactor_.tracing()) [[unlikely]] {
    // Without its line end.
    trace("->>", {std::string_view(begin, static_cast<size_t>(out - begin) - 2)});
    // A request about a login holds what the client gave, passwords included.
    if (message.subject != CalloutClient::kRequests)
      trace_payload("->>", with_headers ? message.headers() : std::string_view(), message.body());
  }
  if (copy) {
    if (apart) [[unlikely]] {
      std::memcpy(out, message.block_apart, message.header_size);
      out += message.header_size;
    }
    std::memcpy(out, payload.data(), payload.size());
    out += payload.size();
    *out++ = '\r';
    *out++ = '\n';
    outbound_.commit(static_cast<size_t>(out - begin));
  } else {
    outbound_.commit(static_cast<size_t>(out - begin));
    if (apart) outbound_.slice(slab, message.headers(), chunks);
    outbound_.slice(slab, payload, chunks);
    outbound_.append(proto::kCrlf, chunks);
  }
  count_out(sub, message.reply, size);
  given();
  if (outbound_.pending() > unjudged_max_ && outbound_.pending() > consumer_pause_limit(reactor_) &&
      is_from_consumer(message, origin_cid)) [[unlikely]]
    return Delivered::link_full;
  return result;
}

void Connection::pause_publisher(const Origin& publisher) {
  if (!closing_) paused_.pause(reactor_, origin(), publisher);
}

// With `more` bytes to come.
Delivered Connection::judge_with(size_t more) {
  const auto max = to_size(reactor_.settings().options.max_pending);
  if (outbound_.pending() + more <= max / 4 * 3) return Delivered::yes;
  if (!blocked_) flush();
  const size_t pending = outbound_.pending() + stream_->held_bytes() + more;
  const Delivered result = check_pending(*this, pending);
  return result == Delivered::behind ? how_far_behind(pending) : result;
}

Delivered Connection::how_far_behind(size_t pending) {
  if (blocked_) {
    const size_t unsent = stream_->unsent_bytes();
    if (unsent + kTakenMin <= unsent_) {
      unsent_ = unsent;
      taken_ns_ = reactor_.now_ns();
    }
    if (reactor_.now_ns() - taken_ns_ >= kStoppedNs) return Delivered::stopped;
  }
  const auto max = to_size(reactor_.settings().options.max_pending);
  return pending > max / 8 * 7 ? Delivered::nearly_full : Delivered::behind;
}

bool Connection::send_no_responders(const router::SubRef& ref, const proto::Message& message) {
  const SubscriptionRecord* sub = subscriptions_.at(ref.sub, ref.generation);
  if (sub == nullptr || closing_) return false;
  const size_t bound = proto::no_responders_size(message.reply, sub->sid(), message.subject);
  char* begin = outbound_.room(bound, reactor_.chunks());
  const char* end = proto::write_no_responders(begin, message.reply, sub->sid(), message.subject);
  outbound_.commit(static_cast<size_t>(end - begin));
  queued();
  return true;
}

size_t Connection::pending_bytes() const {
  return SocketEndpoint::pending_bytes() + queued_bytes();
}

size_t Connection::queued_bytes() const { return late_ == nullptr ? 0 : late_->messages.bytes(); }

void Connection::say_ok() {
  if (reactor_.tracing()) [[unlikely]]
    trace("->>", {"OK"});
  send(proto::kOk);
}

void Connection::append_ping() {
  if (reactor_.tracing()) [[unlikely]]
    trace("->>", {"PING"});
  outbound_.append(proto::kPing, reactor_.chunks());
  if (late_ != nullptr && !is_http())
    late_->receipts.pinged(outbound_.pending(), reactor_.now_ns());
}

void Connection::send_error(std::string_view text) {
  if (closing_) return;
  if (in_handshake()) {
    std::string line(proto::err_size(text), '\0');
    line.resize(static_cast<size_t>(proto::write_err(line.data(), text) - line.data()));
    return send(line);
  }
  char* begin = outbound_.room(proto::err_size(text), reactor_.chunks());
  outbound_.commit(static_cast<size_t>(proto::write_err(begin, text) - begin));
  if (reactor_.tracing()) trace("->>", {"-ERR", text});
  queued();
}

void Connection::refuse(std::string_view text, std::string_view line) {
  if (refusals_ < kRefusalsSaid) {
    ++refusals_;
    say(LogLevel::error, line);
  }
  send_error(text);
}

void Connection::send_info(void (*change)(proto::Info&, const Connection&)) {
  proto::Info info = reactor_.settings().info(way_);
  info.client_id = cid_;
  info.client_ip = stream_->peer().host;
  if (change != nullptr) change(info, *this);
  std::string text;
  proto::write_info(text, info);
  send(text);
}

void Connection::greet() {
  if (reactor_.settings().login_required(way_))
    admission_.await_login();
  else
    arm_liveness(ping_interval_ns());
  if (reactor_.settings().nonce_required()) edit_details().edit_peer().nonce = make_nonce();
  send_info([](proto::Info& info, const Connection& self) {
    if (self.awaits_proxy_header()) info.client_ip.clear();
    info.nonce = self.details().peer().nonce;
  });
}

void Connection::on_logged_in(bool connected) {
  using proto::CloseReason;
  if (protocol_ == 0xff)
    return reject(CloseReason::bad_client_protocol, proto::err::kInvalidClientProtocol);
  if (wants_.no_responders && !wants_.headers)
    return reject(CloseReason::no_responders_needs_headers, proto::err::kNoRespondersNeedsHeaders);
  if (!admission_.enter()) return;
  note(ConnectionEvent::Kind::authenticated);
  // The first PING comes early: it measures the round trip.
  const int64_t first = std::min(ping_interval_ns(), 2 * kNsPerSecond);
  const auto jitter = static_cast<int64_t>(
      reactor_.random().below(static_cast<uint64_t>(std::max<int64_t>(first / 5, 1))));
  arm_liveness(first + jitter);
  if (connected) send_ok();
}

void Connection::reject(proto::CloseReason reason, std::string_view error) {
  if (!error.empty()) send_error(error);
  close(reason);
}

void Connection::apply_rights(std::shared_ptr<const PermissionSet> rights) {
  for (const std::string& error : set_rights(std::move(rights))) send_error(error);
}

void Connection::on_limits_changed() {
  if (accepted_) take_slow_rules();
  renew_unjudged();
}

void Connection::on_settings(const Settings& before) {
  const Options& now = reactor_.settings().options;
  parser_.set_max_control_line(now.max_control_line, connect_line_limit(now));
  RemoteEndpoint::on_settings(before);
}

void Connection::send_connect_info() {
  send_info([](proto::Info& info, const Connection& self) {
    info.connect_info = true;
    info.remote_account = self.account().name;
    info.max_payload = self.max_payload_;
    info.account_is_system = self.account().name == self.reactor_.settings().system_account();
  });
}

bool Connection::send_lame_duck() {
  if (closing_ || !first_pong_sent_ || protocol_ < 1) return false;
  send_info([](proto::Info& info, const Connection&) {
    info.lame_duck = true;
    info.connect_urls.clear();
  });
  return true;
}

void Connection::flush() {
  if (finished_ || outbound_.empty()) return;
  if (late_ != nullptr && !closing_) ask_for_receipt();
  const size_t had = outbound_.pending();
  const bool was_blocked = blocked_;
  write_pending();
  if (blocked_ && (!was_blocked || outbound_.pending() < had)) [[unlikely]] {
    taken_ns_ = reactor_.now_ns();
    unsent_ = stream_->unsent_bytes();
  }
  if (std::exchange(flushed_msgs_, stats_.traffic().out_msgs) != stats_.traffic().out_msgs)
    stats_.last_activity_ns = reactor_.now_ns();
  if (paced_ && !blocked_) [[unlikely]] {
    paced_ = false;
    served().notify_room();
  }
  if (!paused_.empty() && outbound_.pending() <= consumer_pause_limit(reactor_)) [[unlikely]]
    paused_.resume_all(reactor_, origin());
  if (late_ != nullptr) {
    late_->receipts.wrote(had - outbound_.pending());
    if (reads_too_slowly()) unjudged_max_ = 0;
  }
}

void Connection::on_room() {
  flush();
  if (late_ != nullptr) catch_up();
}

bool Connection::has_room(size_t bytes) {
  if (!blocked_ && outbound_.pending() + bytes > unjudged_max_) flush();
  paced_ = true;
  if (blocked_) served().await_room();
  return !blocked_;
}

void Connection::on_write_deadline() {
  if (paced_ || (late_ != nullptr && !late_->owes)) return watch_write();
  SocketEndpoint::on_write_deadline();
}

void Connection::before_close() {
  reactor_.timers().cancel(liveness_timer_);
  paused_.resume_all(reactor_, origin());
}

void Connection::arm_liveness(int64_t delay_ns) {
  reactor_.timers().arm(liveness_timer_, reactor_.after(delay_ns));
}

int64_t Connection::ping_interval_ns() const {
  constexpr int64_t kUnsetNs = 120 * kNsPerSecond;  // the default of Options::ping_interval_ns
  const Options& options = reactor_.settings().options;
  if (way_.transport != Transport::websocket) return options.ping_interval_ns;
  if (options.websocket.ping_interval_ns > 0) return options.websocket.ping_interval_ns;
  return options.ping_interval_ns == kUnsetNs ? kWebsocketPingNs : options.ping_interval_ns;
}

void Connection::on_liveness_timer() {
  const int64_t interval = ping_interval_ns();
  const int64_t now = reactor_.now_ns();
  // Its PONG would wait unread, or another deadline applies.
  if (pauses().may_last_long() || admission_.awaits_login() || awaits_tls())
    return arm_liveness(interval);
  const bool is_unanswered = pings_out_ > 0 && last_read_ns_ <= last_ping_ns_;
  if (!is_http()) served().set_silent(is_unanswered);
  if (is_unanswered && now - last_ping_ns_ < interval)
    return arm_liveness(interval - (now - last_ping_ns_));
  const bool rtt_fresh = last_ping_ns_ != 0 && now - last_ping_ns_ < 3600 * kNsPerSecond;
  if (now - last_read_ns_ >= interval || !rtt_fresh) {
    if (pings_out_ + 1 > reactor_.settings().options.ping_max) {
      ++reactor_.counters().stale_connections;
      return reject(proto::CloseReason::stale_connection, proto::err::kStale);
    }
    ++pings_out_;
    last_ping_ns_ = now;
    append_ping();
    queued();
    // Presence does not wait until the connection is stale.
    return arm_liveness(served().has_presence() ? interval / 3 : interval);
  }
  arm_liveness(interval - (now - last_read_ns_));
}

void Connection::trace(const char* direction, std::initializer_list<std::string_view> words) const {
  std::string line = direction;
  line += " [";
  for (const std::string_view word : words) {
    if (word.empty()) continue;
    if (line.back() != '[') line += ' ';
    line += word;
  }
  say(LogLevel::trace, line += ']');
}

void Connection::trace_payload(const char* direction, std::string_view headers,
                               std::string_view body) const {
  if (headers.empty() && body.empty()) return;
  say(LogLevel::trace,
      std::string(direction) + ' ' +
          traced_payload(headers, body, reactor_.settings().options.max_traced_msg_len));
}

void Connection::on_removed(const SubscriptionRecord& sub) {
  if (reactor_.tracing()) [[unlikely]]
    trace("<->", {"DELSUB", sub.sid()});
}

}  // namespace pipit
