#include "server/mqtt/mqtt_connection.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "protocol/quote.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/mqtt/service.h"

namespace pipit::mqtt {

using proto::CloseReason;
using proto::mqtt::Frame;
using proto::mqtt::Framing;
using proto::mqtt::Packet;

namespace {

constexpr int64_t kDeviceLingerNs = 100 * kNsPerMs;
constexpr int64_t kDeviceGoodbyeNs = 2 * kNsPerSecond;
// Before CONNECT is accepted no packet may be larger: a will of 64 KiB, and texts of 64 KiB each.
constexpr size_t kMaxFirstPacket = 512 * 1024;
// What a PUBLISH may have beside its payload: the topic and properties.
constexpr size_t kMaxPublishHead = 256 * 1024;
constexpr std::string_view kWrongPort =
    "this port is for MQTT clients: HTTP and NATS have their own";

bool is_other_protocol(std::string_view bytes) {
  return bytes.starts_with("GET ") || bytes.starts_with("POST ") || bytes.starts_with("HEAD ") ||
         bytes.starts_with("CONNECT {") || bytes.starts_with("PING\r");
}

}  // namespace

void MqttConnection::adopt(Reactor& reactor, Wire wire, const MakeStream& make) {
  reactor.awake();
  Broker& broker = reactor.broker();
  const uint32_t slot = reactor.take_slot();
  const uint64_t cid = broker.next_cid.fetch_add(1, std::memory_order_relaxed) | kDeviceBit;
  auto device = std::make_unique<MqttConnection>(reactor, slot, cid, wire);
  std::unique_ptr<net::ByteStream> stream = make(*device);
  if (stream == nullptr) return reactor.give_back(slot);
  // One by WebSocket was counted when it came.
  if (wire == Wire::mqtt) broker.total_connections.fetch_add(1, std::memory_order_relaxed);
  MqttConnection& opened = *device;
  reactor.add(std::move(device));
  opened.open(std::move(stream));
}

MqttConnection::MqttConnection(Reactor& reactor, uint32_t slot, uint64_t cid, Wire wire)
    : Endpoint(reactor, slot, cid, wire),
      idle_timer_(*this, &MqttConnection::on_idle_timer),
      write_timer_(*this, &MqttConnection::on_write_timer),
      last_read_ns_(reactor.now_ns()),
      max_payload_(reactor.settings().options.max_payload) {
  wants_.echo = wants_.headers = true;
}

MqttConnection::~MqttConnection() {
  reactor_.timers().cancel(idle_timer_);
  reactor_.timers().cancel(write_timer_);
  if (guard_ != nullptr) reactor_.timers().cancel(guard_->timer);
  outbound_.clear(reactor_.chunks());
}

void MqttConnection::open(std::unique_ptr<net::ByteStream> stream) {
  stream_ = std::move(stream);
  arm_idle_timer(reactor_.settings().auth_timeout_ns(wire_));
  stream_->start(this);
  if (!proxied_ && is_one_too_many()) return close(CloseReason::address_limit);
  // With TLS the stream takes nothing before the handshake is over: tls_open() follows.
  const bool is_open = wire_ == Wire::mqtt_websocket || !reactor_.settings().tls(wire_).enabled();
  if (!closing_ && !opened_ && is_open) greet();
}

void MqttConnection::know_proxied(std::string_view fault) {
  reactor_.awake();
  proxied_ = false;
  if (!fault.empty()) {
    say(LogLevel::warning, "Error reading PROXY protocol header: " + std::string(fault));
    return close(CloseReason::protocol_violation);
  }
  if (is_one_too_many()) close(CloseReason::address_limit);
}

void MqttConnection::tls_open(const net::TlsPeer* peer) {
  reactor_.awake();
  if (peer != nullptr) {
    arrival().tls_version = peer->version;
    arrival().tls_cipher_suite = peer->cipher_suite;
    arrival().tls_pin = peer->pin;
    if (reactor_.settings().wants_certificate(wire_)) arrival().certificate = peer->certificate;
    const std::vector<std::string>& pins = reactor_.settings().tls(wire_).pinned_certs;
    const auto is_own = [&](const std::string& pin) {
      return std::ranges::equal(pin, peer->pin, [](char a, char b) {
        return (a >= 'A' && a <= 'Z' ? a + ('a' - 'A') : a) == b;
      });
    };
    if (!pins.empty() && std::ranges::none_of(pins, is_own))
      return close(CloseReason::tls_handshake_error);
  }
  if (!closing_ && !opened_) greet();
}

void MqttConnection::greet() {
  const bool room = count_connection();
  say(LogLevel::debug, "Client connection created");
  if (!room) close_as_surplus();
}

bool MqttConnection::close_as_surplus() {
  if (state_ == State::open) {
    fail(Reason::administrative_action, "maximum connections exceeded",
         CloseReason::max_connections);
  } else {
    close(CloseReason::max_connections);
  }
  return true;
}

Origin MqttConnection::origin() const { return {cid_, slot_, reactor_.index()}; }

// There are packet ids for so many of each kind.
void MqttConnection::take_window() {
  const uint32_t most = reactor_.settings().options.mqtt.max_ack_pending;
  window_ = std::min(receive_maximum_,
                     static_cast<uint16_t>(std::clamp<uint32_t>(most, 1, kLastQueuedId - 2)));
}

// ---- What comes.

std::span<std::byte> MqttConnection::on_alloc() {
  reactor_.awake();
  return inbound_.alloc(reactor_.read_area());
}

void MqttConnection::on_read(size_t n) {
  // The client may have seen effects of messages that still wait here for others.
  reactor_.take_mail();
  const std::string_view bytes = inbound_.filled(n);
  const uint64_t had = traffic_.in_msgs;
  if (n > 0) last_read_ns_ = reactor_.now_ns();
  allow_stalls();
  process(bytes);
  if (traffic_.in_msgs != had) last_activity_ns_ = last_read_ns_;
  if (n > 0) reactor_.gatherer().read(cid_, n, traffic_.in_msgs - had);
}

void MqttConnection::on_released() {
  process(inbound_.kept(reactor_.read_area()));
  if (!closing_ && !held()) stream_->resume_reading();
}

void MqttConnection::process(std::string_view bytes) {
  const size_t packet_size = parse(bytes);
  if (closing_)
    inbound_.clear();
  else
    inbound_.keep(bytes, packet_size, reactor_.read_area());
}

// Returns the size of the packet at the front of what is left, if it is not complete.
size_t MqttConnection::parse(std::string_view& bytes) {
  while (!closing_ && !held() && !bytes.empty()) {
    Frame frame;
    const Framing framing = read_frame(bytes, frame);
    if (state_ == State::expects_connect) has_spoken_ = true;
    if (state_ == State::expects_connect && frame.type != Packet::connect) {
      fail(Reason::protocol_error,
           is_other_protocol(bytes) ? kWrongPort : "the first packet is no CONNECT");
      return 0;
    }
    if (framing == Framing::need_more) return 0;
    if (framing == Framing::malformed) {
      fail(Reason::malformed_packet, "a fixed header that is not valid");
      return 0;
    }
    if (!fits(frame)) return 0;
    if (bytes.size() < frame.size()) return frame.size();
    const std::string_view body = bytes.substr(frame.header_size, frame.body_size);
    bytes.remove_prefix(frame.size());
    handle(frame, body);
  }
  return 0;
}

// From the fixed header alone, before any of the packet is kept.
bool MqttConnection::fits(const Frame& frame) {
  if (state_ == State::expects_connect) {
    if (frame.body_size <= kMaxFirstPacket) return true;
    fail(Reason::packet_too_large, "a CONNECT of " + std::to_string(frame.body_size) + " bytes");
    return false;
  }
  if (max_payload_ < 0 || frame.body_size <= static_cast<size_t>(max_payload_) + kMaxPublishHead)
    return true;
  fail(Reason::packet_too_large, "a packet of " + std::to_string(frame.body_size) + " bytes",
       CloseReason::max_payload);
  return false;
}

void MqttConnection::handle(const Frame& frame, std::string_view body) {
  switch (frame.type) {
    case Packet::publish:
      return on_publish(frame.flags, body);
    case Packet::connect:
      if (state_ == State::expects_connect) return on_connect(body);
      return fail(Reason::protocol_error, "a second CONNECT");
    case Packet::puback:
    case Packet::pubrec:
    case Packet::pubrel:
    case Packet::pubcomp:
      return on_acknowledgement(frame.type, body);
    case Packet::subscribe:
      return on_subscribe(body);
    case Packet::unsubscribe:
      return on_unsubscribe(body);
    case Packet::pingreq:
      if (!body.empty()) return fail(Reason::malformed_packet, "a PINGREQ with a body");
      return send({"\xd0\0", 2});
    case Packet::disconnect:
      return on_disconnect(body);
    case Packet::auth:
      return fail(Reason::protocol_error, "AUTH without an authentication method");
    case Packet::connack:
    case Packet::suback:
    case Packet::unsuback:
    case Packet::pingresp:
      return fail(Reason::protocol_error, "a packet that only servers send");
  }
}

void MqttConnection::on_acknowledgement(Packet type, std::string_view body) {
  proto::mqtt::Acknowledgement ack;
  if (const Reason why = read_acknowledgement(body, version_, ack); why != Reason::success)
    return fail(why, "an acknowledgement that is not valid");
  if (type == Packet::pubrel) return on_release(ack.packet_id);
  if (type == Packet::pubrec && !is_error(ack.reason)) return on_received(ack.packet_id);
  end_flight(ack.packet_id);
}

void MqttConnection::on_disconnect(std::string_view body) {
  proto::mqtt::DisconnectPacket packet;
  if (const Reason why = read_disconnect(body, version_, packet); why != Reason::success)
    return fail(why, "a DISCONNECT that is not valid");
  if (packet.properties.has(proto::mqtt::Property::session_expiry)) {
    if (session_expiry_s_ == 0 && packet.properties.session_expiry != 0)
      return fail(Reason::protocol_error,
                  "DISCONNECT cannot prolong a session that ends with its connection");
    session_expiry_s_ = packet.properties.session_expiry;
  }
  if (packet.reason != Reason::disconnect_with_will) will_.reset();
  // A WebSocket client sends a Close frame after DISCONNECT. mqtt.js reports an error if it cannot.
  awaits_end_ = wire_ == Wire::mqtt_websocket;
  close(CloseReason::client_closed);
}

// ---- What is sent.

void MqttConnection::send(std::string_view packet) {
  if (closing_) return;
  outbound_.append(packet, reactor_.chunks());
  reactor_.mark_dirty(*this);
  if (outbound_.pending() > static_cast<size_t>(reactor_.settings().options.max_pending))
    slow_consumer(CloseReason::slow_consumer_pending);
}

void MqttConnection::fail(Reason why, std::string_view what, CloseReason reason) {
  if (closing_) return;
  say(LogLevel::error, what);
  if (state_ == State::open && version_ == Version::v5) send(proto::mqtt::disconnect(why));
  close(reason);
}

void MqttConnection::flush() {
  if (!reactor_.delivery().busy()) {
    if (sends_will_) {
      sends_will_ = false;
      end_session();
    }
    if (kept_ != nullptr && kept_->has_work && !closing_) tend_queue();
  }
  if (finished_) return;
  if (!outbound_.empty()) {
    reactor_.mailbox().publish();
    blocked_ = !outbound_.flush(*stream_, reactor_.chunks());
    reactor_.gatherer().wrote(last_read_ns_, reactor_.now_ns());
    watch_write();
  }
  last_slab_.reset();
  last_body_ = nullptr;
  // In the next turn, as others have work, too.
  if (!blocked_ && !closing_ &&
      (may_send_waiting() || (kept_ != nullptr && std::exchange(kept_->is_ahead, false))))
    reactor_.mailbox().post(on_me([](MqttConnection& device) { device.send_waiting(); }));
}

// As for clients of NATS: what was pending when the stream took less than all must be gone in time.
void MqttConnection::watch_write() {
  if (!blocked_) {
    if (write_timer_.armed() && !closing_) reactor_.timers().cancel(write_timer_);
    return;
  }
  if (closing_ || (write_timer_.armed() && outbound_.marked())) return;
  outbound_.mark();
  reactor_.timers().arm(write_timer_,
                        reactor_.after(reactor_.settings().options.write_deadline_ns));
}

void MqttConnection::on_writable() {
  reactor_.awake();
  note_pending_peak();
  blocked_ = false;
  flush();
  if (closing_ && outbound_.empty() && !awaits_end_) hang_up();
}

void MqttConnection::on_write_timer() {
  if (closing_) return hang_up();
  slow_consumer(CloseReason::slow_consumer_deadline);
}

size_t MqttConnection::pending_bytes() const {
  return outbound_.pending() + (waiting_ == nullptr ? 0 : waiting_->bytes) +
         (finished_ ? 0 : stream_->held_bytes());
}

// ---- Its life.

void MqttConnection::arm_idle_timer(int64_t delay_ns) {
  reactor_.timers().arm(idle_timer_, reactor_.after(delay_ns));
}

void MqttConnection::on_idle_timer() {
  // It is the server that the client waits for; each of its steps has an end.
  if (state_ == State::joins) return;
  if (state_ != State::open) {
    if (login_ != nullptr && !login_->timed()) return;  // its judge sees to an end
    // A NATS client waits for the server to speak first.
    say(LogLevel::error, has_spoken_ ? std::string("no valid CONNECT in time")
                                     : "nothing came in time: " + std::string(kWrongPort));
    return close(CloseReason::auth_timeout);
  }
  check_login();
  if (closing_) return;
  if (details_ != nullptr && details_->expires_ns != 0 && reactor_.now_ns() >= details_->expires_ns)
    return fail(Reason::not_authorized, proto::err::kAuthExpired, CloseReason::auth_expired);
  int64_t next_ns = details_ != nullptr && details_->expires_ns != 0
                        ? details_->expires_ns - reactor_.now_ns()
                        : INT64_MAX;
  if (keep_alive_s_ > 0) {
    const int64_t most_ns = int64_t{keep_alive_s_} * kNsPerSecond * 3 / 2;
    const int64_t silent_ns = reactor_.now_ns() - last_read_ns_;
    if (silent_ns >= most_ns && !held())
      return fail(Reason::keep_alive_timeout, "nothing came for 1.5 times the keep-alive",
                  CloseReason::stale_connection);
    next_ns = std::min(next_ns, std::max(most_ns - silent_ns, kNsPerMs));
  }
  if (next_ns != INT64_MAX) arm_idle_timer(next_ns);
}

void MqttConnection::on_close() {
  if (login_ != nullptr) login_->abandon();
  reactor_.timers().cancel(idle_timer_);
  reactor_.timers().cancel(write_timer_);
  if (!awaits_end_) stream_->pause_reading();
  if (kept_ == nullptr) waiting_.reset();
  // A will cannot be published inside a delivery.
  if (reactor_.delivery().busy()) {
    sends_will_ = true;
    reactor_.mark_dirty(*this);
  } else {
    end_session();
  }
  if (!proto::flush_before_close(reason_))
    outbound_.clear(reactor_.chunks());
  else if (!blocked_ && !sends_will_)
    flush();
  if (outbound_.empty() && !sends_will_ && !awaits_end_)
    hang_up();
  else
    reactor_.timers().arm(write_timer_,
                          reactor_.after(awaits_end_ ? kDeviceGoodbyeNs : kDeviceLingerNs));
}

// The will goes out before the session is given away: who takes it over is told of later.
void MqttConnection::end_session() {
  if (will_ != nullptr && state_ == State::open) publish_will();
  if (!holds_session_) return;
  holds_session_ = false;
  if (kept_ != nullptr) return leave_session();
  realm_->sessions().release(details().name, origin(), nullptr, reactor_.now_ns());
}

void MqttConnection::hang_up() {
  if (finished_) return;
  if (sends_will_) {
    sends_will_ = false;
    end_session();
  }
  reactor_.timers().cancel(write_timer_);
  stream_->close(proto::websocket_close_code(reason_), proto::reason_text(reason_));
  outbound_.clear(reactor_.chunks());
  finish();
}

void MqttConnection::on_end(int sys_errno, uint16_t, std::string_view why) {
  reactor_.awake();
  if (closing_) return hang_up();
  if (!opened_ && sys_errno == EPROTO) {
    say(LogLevel::error, "TLS handshake error: " + std::string(why));
    return close(CloseReason::tls_handshake_error);
  }
  close(sys_errno != 0 ? CloseReason::read_error : CloseReason::client_closed);
}

void MqttConnection::yield_session() {
  fail(Reason::session_taken_over, "another client with the same id has connected",
       CloseReason::duplicate_client_id);
}

void MqttConnection::on_settings(const Settings& before) {
  const Settings& now = reactor_.settings();
  take_limits(admitted_to_ == nullptr ? AccountLimits() : broker_.limits_of(account()));
  if (state_ == State::open && !closing_) {
    const uint16_t window = window_;
    take_window();
    if (window_ > window)
      reactor_.mailbox().post(on_me([](MqttConnection& me) { me.send_waiting(); }));
    if (kept_ != nullptr && now.options.mqtt.ack_wait_ns != before.options.mqtt.ack_wait_ns)
      save_session(nullptr);
  }
  // One that still waits for its session has logged in, too.
  if (!accepted_ || closing_) return;
  take_rates(guard_ == nullptr ? RateLimits() : guard_->granted);
  if (now.login_version == before.login_version) return;
  if (!by_settings_) {
    const LoginProof* const proof = details_ == nullptr ? nullptr : details_->proof.get();
    if (!broker_.has_account(account().name) || (proof != nullptr && !proof->holds_with(now)))
      turn_away();
    return;
  }
  // It shows its credentials again when it comes back, so that a changed password needs no copy of the old one here.
  const std::string user = unnamed_ ? std::string() : details().user;
  const Credentials shown{user, {}, details().token ? "a token" : std::string(), {}};
  Login login = now.login(wire_, shown, of_arrival(&Arrival::certificate));
  const Login former = before.login(wire_, shown, of_arrival(&Arrival::certificate));
  if (!login.known || login.secret != former.secret ||
      &broker_.accounts.get(login.account) != account_)
    return turn_away();
  set_rights(std::move(login.rights));
  if (state_ == State::open && kept_ != nullptr && !closing_ && leave_denied_groups())
    save_session(nullptr);
}

}  // namespace pipit::mqtt
