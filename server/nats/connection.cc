#include "server/nats/connection.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "protocol/quote.h"
#include "protocol/writer.h"
#include "server/auth/callout/callout_client.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/config/config.h"
#include "server/nats/connection_guard.h"
#include "server/nats/connection_slow.h"
#include "server/nats/trace.h"

namespace pipit {
namespace {

constexpr uint8_t kRefusalsSaid = 16;
// What a closing connection may take to send its last bytes (nats-server's flush on close).
constexpr int64_t kLingerNs = 100 * kNsPerMs;
// Proxies cut a WebSocket that is silent for a minute (nginx, HAProxy) or for 30 s.
constexpr int64_t kWebsocketPingNs = 25 * kNsPerSecond;
constexpr int64_t kDefaultHandshakeTimeoutNs = 10 * kNsPerSecond;

bool is_http_request(std::string_view bytes) {
  return bytes.substr(0, bytes.find('\n')).find(" HTTP/1.") != std::string_view::npos;
}

}  // namespace

void Connection::adopt(Reactor& reactor, Wire wire, const MakeStream& make) {
  reactor.awake();
  Broker& broker = reactor.broker();
  const uint32_t slot = reactor.take_slot();
  const uint64_t cid = broker.next_cid.fetch_add(1, std::memory_order_relaxed);
  auto connection = std::make_unique<Connection>(reactor, slot, cid, wire);
  std::unique_ptr<net::ByteStream> stream = make(*connection);
  if (stream == nullptr) return reactor.give_back(slot);
  broker.total_connections.fetch_add(1, std::memory_order_relaxed);
  Connection& opened = *connection;
  reactor.add(std::move(connection));
  opened.open(std::move(stream));
}

Connection::Connection(Reactor& reactor, uint32_t slot, uint64_t cid, Wire wire)
    : Endpoint(reactor, slot, cid, wire),
      parser_(reactor.settings().options.max_control_line,
              connect_line_limit(reactor.settings().options)),
      liveness_timer_(*this, &Connection::on_liveness_timer),
      write_timer_(*this, &Connection::on_write_timer),
      last_read_ns_(reactor.now_ns()) {
  wants_.echo = true;
  take_limits({});
}

Connection::~Connection() {
  reactor_.timers().cancel(liveness_timer_);
  reactor_.timers().cancel(write_timer_);
  if (guard_ != nullptr) reactor_.timers().cancel(guard_->timer);
  if (late_ != nullptr) reactor_.timers().cancel(late_->timer);
  outbound_.clear(reactor_.chunks());
}

void Connection::open(std::unique_ptr<net::ByteStream> stream) {
  stream_ = std::move(stream);
  if (!proxied_) know_peer();
  // A handshake is dear: whoever comes on in spite of errors gets none.
  if (crowd() > 1 && (wire_ == Wire::websocket || tls_ != nullptr)) {
    met(AbuseGuard::Limit::connections, proto::err::kMaxAddressConnections);
    return drop();
  }
  if (wire_ == Wire::websocket) {
    const int64_t timeout = reactor_.settings().options.websocket.handshake_timeout_ns;
    arm_liveness(timeout > 0 ? timeout : kDefaultHandshakeTimeoutNs);
  }
  stream_->start(this);
  if (wire_ != Wire::tcp || closing_ || opened_) return;
  if (tls_ != nullptr)
    begin_tls();
  else
    greet();
}

void Connection::upgraded(const net::WsUpgrade& upgrade) {
  reactor_.awake();
  if (!upgrade.accepted) {
    // Without a reason it was refused by admits(), which has told the log.
    if (!upgrade.reason.empty())
      say(LogLevel::error, "websocket handshake error: " + upgrade.reason);
    return;
  }
  compresses_ = stream_->compresses();
  if (!upgrade.headers.empty()) arrival().headers = upgrade.headers;
  greet();
}

std::unique_ptr<net::ByteStream> Connection::give_away() {
  reactor_.awake();
  reactor_.timers().cancel(liveness_timer_);
  stop_ns_ = reactor_.now_ns();
  closing_ = true;
  finish();
  return std::move(stream_);
}

void Connection::translate(const Translate& make) {
  translated_ = true;
  stream_ = make(std::move(stream_));
  stream_->start(this);
}

void Connection::pass_on(const MakeStream& make) {
  close(proto::CloseReason::client_closed);
  if (guard_ != nullptr) guard_->leave();
  adopt(reactor_, wire_, [&](Connection& next) {
    if (!of_arrival(&Arrival::tls_version).empty()) {
      Arrival& tls = next.arrival();
      tls.tls_version = of_arrival(&Arrival::tls_version);
      tls.tls_cipher_suite = of_arrival(&Arrival::tls_cipher_suite);
      tls.tls_pin = of_arrival(&Arrival::tls_pin);
      tls.certificate = of_arrival(&Arrival::certificate);
    }
    return make(next);
  });
}

std::span<std::byte> Connection::on_alloc() {
  reactor_.awake();
  return inbound_.alloc(reactor_.read_area());
}

void Connection::on_read(size_t n) {
  // The client may have seen effects of messages that still wait here for others.
  reactor_.take_mail();
  const std::string_view bytes = inbound_.filled(n);
  const uint64_t had = traffic_.in_msgs;
  if (n > 0) last_read_ns_ = reactor_.now_ns();
  allow_stalls();
  process(bytes);
  if (traffic_.in_msgs != had) last_activity_ns_ = last_read_ns_;
  if (n > 0) reactor_.gatherer().read(cid_, n, traffic_.in_msgs - had);
  if (compresses_) let_others(n);
}

// The stream's own limit for a turn counts compressed bytes, which may become a thousand times as many.
void Connection::let_others(size_t n) {
  inflated_ += static_cast<uint32_t>(n);
  if (inflated_ < kInflatedAtOnce || closing_) return;
  inflated_ = 0;
  // The reactor's next turn ends this pause, unless another reactor is behind with the mail from here.
  reactor_.hold_congested(*this);
}

void Connection::process(std::string_view bytes) {
  size_t operation_size = 0;
  parse(bytes, operation_size);
  if (closing_)
    inbound_.clear();
  else
    inbound_.keep(bytes, operation_size, reactor_.read_area());
}

void Connection::parse(std::string_view& bytes, size_t& operation_size) {
  while (parsing_allowed() && !bytes.empty()) {
    // Before CONNECT the first byte decides, whatever would follow (nats-server does the same).
    if (awaiting_auth_ && parser_.between_operations() && (bytes.front() | 0x20) != 'c' &&
        !enter_without_connect()) {
      if (is_http_request(bytes))
        say_unexpected(bytes);
      else
        say_denied();
      close_with(proto::err::kAuthorization, proto::CloseReason::auth_violation);
      return;
    }
    if (!parsing_allowed()) return;  // until it is decided who it is
    const std::string_view operation = bytes;
    const proto::Event event = parser_.next(bytes);
    if (event == proto::Event::pub) [[likely]] {
      on_publish(false);
      continue;
    }
    if (event == proto::Event::need_more) return;
    if (event == proto::Event::payload_pending) {
      if (check_publish())
        operation_size = parser_.operation_size();
      else
        trace_surplus(bytes);
      return;
    }
    if (event == proto::Event::fault && parser_.fault() == proto::Fault::unknown_operation)
        [[unlikely]]
      say_unexpected(operation);
    handle(event);
  }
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

void Connection::on_released() {
  process(inbound_.kept(reactor_.read_area()));
  if (parsing_allowed()) stream_->resume_reading();
}

Delivered Connection::deliver(const router::SubRef& ref, const proto::Message& message,
                              const net::SlabRef& slab, uint64_t origin_cid) {
  SubscriptionRecord* const sub = wanted(ref, message.subject, origin_cid);
  if (sub == nullptr) return Delivered::no;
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
      with_headers ? proto::hmsg_line_size(message.subject, sub->sid(), message.reply,
                                           message.header_size_text, size_text)
                   : proto::msg_line_size(message.subject, sub->sid(), message.reply, size_text);

  Delivered result = Delivered::yes;
  if (outbound_.pending() + line_bound + size + 2 > unjudged_max_) [[unlikely]] {
    if (late_ != nullptr && keep_late(ref, *sub, message)) return result;
    result = judge_with(line_bound + size + 2);
    if (result == Delivered::no) return result;
  }

  ChunkPool& chunks = reactor_.chunks();
  const bool copy = outbound_.better_copied(slab, size);
  char* begin = outbound_.room(line_bound + (copy ? size + 2 : 0), chunks);
  char* out =
      with_headers
          ? proto::write_hmsg_line(begin, message.subject, sub->sid(), message.reply,
                                   message.header_size_text, size_text)
          : proto::write_msg_line(begin, message.subject, sub->sid(), message.reply, size_text);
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
  count_out(*sub, message.reply, size, account_traffic());
  given();
  return result;
}

// With `more` bytes to come.
Delivered Connection::judge_with(size_t more) {
  const auto max = static_cast<size_t>(reactor_.settings().options.max_pending);
  if (outbound_.pending() + more <= max / 4 * 3) return Delivered::yes;
  if (!blocked_) flush();
  const size_t pending = outbound_.pending() + stream_->held_bytes() + more;
  const Delivered result = judge(pending);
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
  const auto max = static_cast<size_t>(reactor_.settings().options.max_pending);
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
  return outbound_.pending() + (finished_ ? 0 : stream_->held_bytes()) +
         (late_ == nullptr ? 0 : late_->messages.bytes());
}

void Connection::send(std::string_view text) {
  if (closing_) return;
  if (tls_ != nullptr) {  // in the clear, or not at all
    tls_->greet(text);
    return;
  }
  outbound_.append(text, reactor_.chunks());
  queued();
}

void Connection::queued() {
  reactor_.mark_dirty(*this);
  // A client that asks and never reads: what we answer is bounded like what we deliver.
  if (outbound_.pending() > static_cast<size_t>(reactor_.settings().options.max_pending))
      [[unlikely]]
    slow_consumer(proto::CloseReason::slow_consumer_pending);
}

void Connection::say_ok() {
  if (reactor_.tracing()) [[unlikely]]
    trace("->>", {"OK"});
  send(proto::kOk);
}

void Connection::append_ping() {
  if (reactor_.tracing()) [[unlikely]]
    trace("->>", {"PING"});
  outbound_.append(proto::kPing, reactor_.chunks());
  if (late_ != nullptr && !translated_)
    late_->receipts.pinged(outbound_.pending(), reactor_.now_ns());
}

void Connection::send_error(std::string_view text) {
  if (closing_) return;
  if (tls_ != nullptr) {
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

void Connection::say_denied(std::string_view why) const {
  std::string text = "authentication error";
  if (details_ != nullptr && !details_->user.empty()) {
    text += " - User ";
    proto::append_quoted(text, details_->user);
  } else if (details_ != nullptr && details_->token) {
    text += " - Token \"[REDACTED]\"";
  }
  if (!why.empty()) text.append(": ").append(why);
  say(LogLevel::error, text);
}

void Connection::close_with(std::string_view error, proto::CloseReason reason) {
  send_error(error);
  close(reason);
}

void Connection::send_info(void (*change)(proto::Info&, const Connection&)) {
  proto::Info info = reactor_.settings().info(wire_);
  info.client_id = cid_;
  info.client_ip = stream_->peer().host;
  if (change != nullptr) change(info, *this);
  std::string text;
  proto::write_info(text, info);
  send(text);
}

void Connection::greet() {
  const bool room = count_connection();
  awaiting_auth_ = reactor_.settings().login_required(wire_);
  if (tls_due())
    arm_liveness(reactor_.settings().options.tls.handshake_timeout_ns());
  else
    arm_first_deadline();
  say(LogLevel::debug, "Client connection created");
  // Until a PROXY header arrives, the known address may be that of the proxy.
  if (reactor_.settings().nonce_required()) arrival().nonce = make_nonce();
  send_info([](proto::Info& info, const Connection& self) {
    if (self.proxied_) info.client_ip.clear();
    if (self.details_ != nullptr) info.nonce = self.of_arrival(&Arrival::nonce);
  });
  take_rates();
  if (!room)
    close_as_surplus();
  else
    refuse_crowd();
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

bool Connection::close_as_surplus() {
  close_with(proto::err::kMaxConnections, proto::CloseReason::max_connections);
  return true;
}

void Connection::flush() {
  if (finished_ || outbound_.empty()) return;
  // A PONG may be among it: what came before it and goes to others must be on its way by then.
  reactor_.mailbox().publish();
  if (late_ != nullptr && !closing_) ask_for_receipt();
  const size_t had = outbound_.pending();
  const bool all = outbound_.flush(*stream_, reactor_.chunks());
  if (!all && (!blocked_ || outbound_.pending() < had)) [[unlikely]] {
    taken_ns_ = reactor_.now_ns();
    unsent_ = stream_->unsent_bytes();
  }
  if (std::exchange(flushed_msgs_, traffic_.out_msgs) != traffic_.out_msgs)
    last_activity_ns_ = reactor_.now_ns();
  reactor_.gatherer().wrote(last_read_ns_, reactor_.now_ns());
  blocked_ = !all;
  if (late_ != nullptr) {
    late_->receipts.wrote(had - outbound_.pending());
    if (reads_too_slowly()) unjudged_max_ = 0;
  }
  watch_write();
}

// nats-server gives each batch of pending bytes write_deadline as a whole; so do we: the bytes that
// were pending when the stream first took less than all must be gone by then.
void Connection::watch_write() {
  if (!blocked_) {
    if (write_timer_.armed() && !closing_) reactor_.timers().cancel(write_timer_);
    return;
  }
  if (closing_ || (write_timer_.armed() && outbound_.marked())) return;
  outbound_.mark();
  reactor_.timers().arm(write_timer_,
                        reactor_.after(reactor_.settings().options.write_deadline_ns));
}

void Connection::on_writable() {
  reactor_.awake();
  note_pending_peak();
  blocked_ = false;
  flush();
  if (closing_ && outbound_.empty()) return hang_up();
  if (late_ != nullptr) catch_up();
}

void Connection::on_write_timer() {
  if (closing_) return hang_up();
  if (late_ != nullptr && !late_->owes) return watch_write();
  slow_consumer(proto::CloseReason::slow_consumer_deadline);
}

void Connection::on_close() {
  stream_->pause_reading();
  if (login_ != nullptr) login_->abandon();
  reactor_.timers().cancel(liveness_timer_);
  reactor_.timers().cancel(write_timer_);
  if (!proto::flush_before_close(reason_))
    outbound_.clear(reactor_.chunks());
  else if (!blocked_)
    flush();
  if (outbound_.empty())
    hang_up();
  else
    reactor_.timers().arm(write_timer_, reactor_.after(kLingerNs));
}

void Connection::hang_up() {
  if (finished_) return;
  reactor_.timers().cancel(write_timer_);
  stream_->close(proto::websocket_close_code(reason_), proto::reason_text(reason_));
  outbound_.clear(reactor_.chunks());
  finish();
}

void Connection::drop() {
  stop_ns_ = reactor_.now_ns();
  closing_ = true;
  hang_up();
}

void Connection::on_end(int sys_errno, uint16_t code, std::string_view why) {
  reactor_.awake();
  if (tls_due()) return tls_failed(why);
  if (wire_ == Wire::websocket && !opened_ && sys_errno == EPROTO)
    say(LogLevel::error, "TLS handshake error: " + std::string(why));
  if (sys_errno != 0) {
    // Nobody is there to read what is pending.
    outbound_.clear(reactor_.chunks());
    blocked_ = false;
    if (closing_) return hang_up();
    return close(proto::CloseReason::read_error);
  }
  if (stream_->faulted()) {
    say(LogLevel::error, "WebSocket fault: " + std::string(why));
    return close(code == 1009 ? proto::CloseReason::max_payload
                              : proto::CloseReason::protocol_violation);
  }
  // Its end alone says only that no more will come: it may still read.
  close(proto::CloseReason::client_closed);
}

void Connection::arm_liveness(int64_t delay_ns) {
  if (details_ != nullptr && details_->expires_ns != 0)
    delay_ns = std::clamp<int64_t>(details_->expires_ns - reactor_.now_ns(), 0, delay_ns);
  reactor_.timers().arm(liveness_timer_, reactor_.after(delay_ns));
}

// Until CONNECT, or the first PING.
void Connection::arm_first_deadline() {
  arm_liveness(awaiting_auth_ ? reactor_.settings().auth_timeout_ns(wire_) : ping_interval_ns());
}

int64_t Connection::ping_interval_ns() const {
  constexpr int64_t kUnsetNs = 120 * kNsPerSecond;  // the default of Options::ping_interval_ns
  const Options& options = reactor_.settings().options;
  if (wire_ != Wire::websocket) return options.ping_interval_ns;
  if (options.websocket.ping_interval_ns > 0) return options.websocket.ping_interval_ns;
  return options.ping_interval_ns == kUnsetNs ? kWebsocketPingNs : options.ping_interval_ns;
}

void Connection::on_liveness_timer() {
  if (tls_ != nullptr && on_tls_timer()) return;
  if (!opened_) return drop();  // the WebSocket handshake took too long
  if (on_login_timer()) return;
  const int64_t interval = ping_interval_ns();
  const int64_t now = reactor_.now_ns();
  if ((holds_ & kHoldPace) != 0) return arm_liveness(interval);  // its PONG may wait unread
  const bool rtt_fresh = last_ping_ns_ != 0 && now - last_ping_ns_ < 3600 * kNsPerSecond;
  if (now - last_read_ns_ >= interval || !rtt_fresh) {
    if (pings_out_ + 1 > reactor_.settings().options.ping_max) {
      ++reactor_.counters().stale_connections;
      return close_with(proto::err::kStale, proto::CloseReason::stale_connection);
    }
    ++pings_out_;
    last_ping_ns_ = now;
    append_ping();
    queued();
    return arm_liveness(interval);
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
