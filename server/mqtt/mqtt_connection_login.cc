// From CONNECT to CONNACK: the login, as server/auth/login.h decides it, and the session of the client.
#include <algorithm>
#include <utility>

#include "protocol/mqtt/topics.h"
#include "protocol/quote.h"
#include "server/accounts/lower_limit.h"
#include "server/broker/ask_judges.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"
#include "server/mqtt/message_headers.h"
#include "server/mqtt/mqtt_connection.h"
#include "server/mqtt/service.h"

namespace pipit::mqtt {

using proto::CloseReason;
using proto::mqtt::ConnectPacket;
using proto::mqtt::Property;

namespace {

constexpr uint16_t kTopicAliases = 32;  // that a client may use

}  // namespace

// CONNACK with an error, and the end.
void MqttConnection::refuse(Reason why, std::string_view what, CloseReason reason) {
  if (closing_) return;
  if (!what.empty()) say(LogLevel::error, what);
  send(connack(version_, false, why, {}));
  close(reason);
}

void MqttConnection::on_connect(std::string_view body) {
  ConnectPacket packet;
  const Reason why = read_connect(body, packet);
  if (why == Reason::unsupported_version) {
    // A bridge of Mosquitto sets the highest bit. It tries again without it if it can read the refusal.
    const bool is_newer =
        static_cast<Version>(static_cast<uint8_t>(packet.version) & 0x7f) > Version::v5;
    version_ = is_newer ? Version::v5 : Version::v311;
    return refuse(why, "a version of MQTT that is not supported", CloseReason::bad_client_protocol);
  }
  if (why != Reason::success) return fail(why, "a CONNECT that is not valid");
  version_ = packet.version;
  keep_alive_s_ = packet.keep_alive;
  clean_start_ = packet.clean_start;
  const proto::mqtt::Properties& properties = packet.properties;
  if (version_ == Version::v5)
    session_expiry_s_ = properties.session_expiry;
  else
    session_expiry_s_ = packet.clean_start ? 0 : Session::kNeverExpires;
  if (properties.receive_maximum != 0) receive_maximum_ = properties.receive_maximum;
  max_packet_ = properties.maximum_packet_size;
  if (properties.has(Property::authentication_method))
    return refuse(Reason::bad_authentication_method, "authentication methods are not supported",
                  CloseReason::auth_violation);
  if (!name_client(packet)) return;
  if (packet.has_will && !take_will(packet.will)) return;
  log_in(packet);
}

bool MqttConnection::name_client(const ConnectPacket& packet) {
  Details& own = details();
  own.name = packet.client_id;
  own.lang = "mqtt";
  own.version = version_ == Version::v5 ? "5" : version_ == Version::v311 ? "3.1.1" : "3.1";
  if (!own.name.empty()) return true;
  if (version_ != Version::v5 && !packet.clean_start) {
    refuse(Reason::invalid_client_id, "an empty client id needs a clean session",
           CloseReason::protocol_violation);
    return false;
  }
  own.name = "auto-" + make_unique_id();
  is_named_here_ = true;
  return true;
}

bool MqttConnection::take_will(const proto::mqtt::Will& will) {
  if (!proto::mqtt::is_valid_topic(will.topic) || is_reserved(will.topic)) {
    refuse(Reason::invalid_topic_name, "the topic of the will is not allowed",
           CloseReason::protocol_violation);
    return false;
  }
  will_ = std::make_unique<WillMessage>();
  will_->subject = proto::mqtt::subject_of_topic(will.topic);
  if (const std::string_view response = will.properties.response_topic;
      proto::mqtt::is_valid_topic(response) && !is_reserved(response))
    will_->reply = proto::mqtt::subject_of_topic(response);
  proto::mqtt::Properties properties = will.properties;
  if (properties.has(Property::message_expiry)) will_->expiry_s = properties.message_expiry;
  properties.forget(Property::message_expiry);
  will_->headers = headers_of(will.qos, properties, 0);
  will_->payload = will.payload;
  will_->qos = will.qos;
  will_->retain = will.retain;
  will_->delay_s = will.properties.will_delay;
  return true;
}

void MqttConnection::log_in(const ConnectPacket& packet) {
  const Settings& rules = reactor_.settings();
  const Authorization& authorization = rules.authorization(wire_);
  auto request = std::make_shared<LoginRequest>();
  proto::Connect& connect = request->connect;
  connect.name = details().name;
  connect.lang = details().lang;
  connect.version = details().version;
  connect.user = packet.user;
  // A token or a JWT comes as the password, with any user name.
  if (!authorization.token.empty())
    connect.auth_token = packet.password;
  else if (rules.options.operators.enabled())
    connect.jwt = packet.password;
  else
    connect.password = packet.password;
  // Some clients send facts about themselves as the user name, and no password.
  const bool is_nobody = !packet.has_password && rules.users.find_login(connect.user) == nullptr;
  if (is_nobody && !authorization.no_auth_user.empty()) connect.user.clear();
  details().user = connect.user;
  details().token = !connect.auth_token.empty();
  request->cid = number();
  request->reactor = reactor_.index();
  request->wire = wire_;
  request->host = peer().host;
  request->port = peer().port;
  if (has_arrival()) request->headers = std::exchange(arrival().headers, {});
  request->certificate = of_arrival(&Arrival::certificate);
  unnamed_ = request->unnamed();
  if (!unnamed_ && is_guesser())
    return refuse(Reason::server_busy, proto::err::kMaxFailedLogins, CloseReason::auth_violation);
  state_ = State::logs_in;
  ask_judges(request);
}

void MqttConnection::ask_judges(const std::shared_ptr<const LoginRequest>& request) {
  const LoginDecision decision = pipit::ask_judges(
      reactor_, {cid_, slot_, reactor_.index()}, request,
      [](Endpoint& client, const LoginRequestRef& asked, const AuthResult* verdict) {
        auto& waiting = static_cast<MqttConnection&>(client);
        if (verdict != nullptr)
          waiting.finish_login(*verdict);
        else
          waiting.ask_judges(asked);
      });
  AuthResult verdict;
  if (decision.settle(verdict)) return finish_login(std::move(verdict));
  login_ = std::make_unique<LoginDecision>(decision);
  hold(kHoldAuth);
  if (decision.timed()) arm_idle_timer(reactor_.settings().auth_timeout_ns(wire_));
}

void MqttConnection::finish_login(AuthResult verdict) {
  if (closing_) return;
  login_.reset();
  if (verdict.kind == AuthResult::Kind::undecided)
    return refuse(Reason::server_unavailable, verdict.reason, CloseReason::auth_timeout);
  if (verdict.kind != AuthResult::Kind::accepted || verdict.grant.proxy_required) {
    std::string line = "authentication error - Client ID " + proto::quoted(details().name);
    if (!details().user.empty()) line += ", User " + proto::quoted(details().user);
    if (!verdict.reason.empty()) line.append(": ").append(verdict.reason);
    if (!unnamed_ && verdict.guess && guard_ != nullptr && guard_->network)
      guard_->all.login_failed(*guard_->network,
                               reactor_.settings().options.max_failed_logins_per_minute,
                               reactor_.now_ns());
    if (!unnamed_ && verdict.guess)
      broker_.incidents.login_failed(peer().host, details().user,
                                     broker_.wall_ns(reactor_.now_ns()));
    return refuse(Reason::not_authorized, line, CloseReason::auth_violation);
  }
  LoginGrant& grant = verdict.grant;
  by_settings_ = grant.by_settings;
  details().user = std::move(grant.user);
  details().proof = std::move(grant.proof);
  set_own_limits(grant.limits);
  expire_at(grant.expires_ns);
  enter(grant.account);
  set_rights(std::move(grant.rights));
  take_rates(grant.rates);
  if (join_account()) join();
}

DeviceGuard& MqttConnection::guard() {
  if (guard_ == nullptr)
    guard_ = std::make_unique<DeviceGuard>(broker_.abuse, *this, &MqttConnection::on_pace_timer);
  return *guard_;
}

bool MqttConnection::is_one_too_many() {
  const Settings& now = reactor_.settings();
  if (!limits_addresses(now.options) || now.proxies.contain(peer().host)) return false;
  const std::optional<IpAddress> address = IpAddress::parse(peer().host);
  if (!address) return false;
  guard().network = address->network();
  guard_->neighbours = broker_.abuse.enter(*guard_->network);
  const int64_t most = now.options.max_connections_per_address;
  // The endpoint that has accepted a WebSocket has judged it, and is still counted.
  if (wire_ == Wire::mqtt_websocket || most <= 0 || guard_->neighbours <= most) return false;
  if (broker_.abuse.count(AbuseGuard::Limit::connections, reactor_.now_ns()) > 0)
    say(LogLevel::warning, proto::err::kMaxAddressConnections);
  return true;
}

bool MqttConnection::is_guesser() const {
  const int64_t most = reactor_.settings().options.max_failed_logins_per_minute;
  return most > 0 && guard_ != nullptr && guard_->network &&
         broker_.abuse.blocked(*guard_->network, most, reactor_.now_ns());
}

// After a login and a reload.
void MqttConnection::take_rates(const RateLimits& granted) {
  const Settings& now = reactor_.settings();
  const User* const user = by_settings_ ? now.users.find_login(details().user) : nullptr;
  const RateLimits own = user != nullptr ? RateLimits::of(*user) : granted;
  const RateLimits rates =
      RateLimits::merged(own, now.options, wire_ == Wire::mqtt_websocket ? Wire::websocket : wire_);
  if (!by_settings_ && granted != RateLimits()) guard().granted = granted;
  if (!rates.any()) {
    if (guard_ != nullptr) guard_->bucket.reset();
    return;
  }
  guard().rates = rates;
  if (guard_->bucket != nullptr) return;
  const bool named = !unnamed_ && !details().user.empty();
  guard_->bucket =
      named ? broker_.abuse.bucket_of(account_->name + (by_settings_ ? '/' : '\n') + details().user,
                                      reactor_.now_ns())
            : std::make_shared<RateBucket>();
}

// Whoever publishes too fast is read more slowly, as a client of NATS.
void MqttConnection::pace(size_t size) {
  const int64_t wait_ns = guard_->bucket->take(guard_->rates, size, reactor_.now_ns());
  if (wait_ns == 0 || (holds_ & kHoldPace) != 0) return;
  if (broker_.abuse.count(AbuseGuard::Limit::rate, reactor_.now_ns()) > 0)
    say(LogLevel::warning,
        "publishes faster than max_msgs_per_second or max_bytes_per_second allow: held back");
  hold(kHoldPace);
  reactor_.timers().arm(guard_->timer, reactor_.after(wait_ns));
}

// Unix time; 0: never.
void MqttConnection::expire_at(int64_t unix_ns) {
  details().expires_ns =
      unix_ns == 0 ? 0 : std::max<int64_t>(reactor_.now_ns() + unix_ns - unix_time_ns(), 1);
}

void MqttConnection::check_login() {
  if (closing_ || !accepted_ || details_ == nullptr || details_->proof == nullptr) return;
  const LoginProof::State state = details_->proof->now(unix_time_ns());
  if (!state.holds) return fail(Reason::not_authorized, state.error, state.reason);
  expire_at(state.expires_ns);
}

void MqttConnection::turn_away() {
  fail(Reason::not_authorized, "its login does not hold after the reload",
       CloseReason::auth_violation);
}

void MqttConnection::take_limits(const AccountLimits& limits) {
  const AccountLimits own = own_limits();
  const Options& options = reactor_.settings().options;
  max_payload_ = lower_limit(options.max_payload, lower_limit(limits.max_payload, own.max_payload));
  max_subscriptions_ = lower_limit(options.max_subscriptions > 0 ? options.max_subscriptions : -1,
                                   lower_limit(limits.max_subscriptions, own.max_subscriptions));
}

bool MqttConnection::join_account() {
  const AccountLimits limits = broker_.limits_of(account());
  take_limits(limits);
  admitted_to_ = account_;
  const int64_t others = account_->admitted.fetch_add(1, std::memory_order_relaxed);
  if (limits.max_connections < 0 || others < limits.max_connections) return true;
  refuse(Reason::quota_exceeded, proto::err::kMaxAccountConnections,
         CloseReason::max_account_connections);
  return false;
}

// It gets the session of its client id, from another connection if need be.
void MqttConnection::join() {
  accepted_ = true;
  state_ = State::joins;
  realm_ = &broker_.mqtt->realm(account());
  const auto loaded = [home = &reactor_, self = origin()](bool is_ready) {
    auto* const device = static_cast<MqttConnection*>(home->find(self));
    if (device == nullptr) return;
    if (is_ready) return device->claim_session();
    device->refuse(Reason::server_unavailable, {}, CloseReason::kicked);
  };
  if (realm_->load(reactor_, loaded)) return claim_session();
  hold(kHoldSession);
  release(kHoldAuth);
}

void MqttConnection::claim_session() {
  holds_session_ = true;
  const Sessions::Claimed claimed =
      realm_->sessions().claim(details().name, origin(), reactor_.now_ns());
  if (!claimed.waits) return take_session(claimed.session, claimed.is_over);
  hold(kHoldSession);
  release(kHoldAuth);
}

void MqttConnection::collect_session() {
  if (!closing_) take_session(realm_->sessions().collect(details().name, origin()), false);
}

// Before it sends CONNACK, the device deletes a delayed will from the disk, and also a session that is not resumed.
void MqttConnection::take_session(const std::shared_ptr<Session>& former, bool is_over) {
  if (former == nullptr && session_expiry_s_ == 0) return begin(false);
  kept_ = std::make_unique<Kept>();
  kept_->open = std::make_shared<OpenSession>(*realm_, reactor_, origin(),
                                              former ? former : std::make_shared<Session>());
  if (former == nullptr) session().client_id = details().name;
  if (former == nullptr) return begin(false);
  const bool resumes = !clean_start_ && !is_over;
  const WillMessage* const will = former->will();
  if (resumes && will == nullptr) return begin(true);
  hold(kHoldSession);
  if (!resumes || will->due_ns <= reactor_.now_ns()) realm_->publish_will(api(), *former);
  if (resumes) {
    former->unfinished->will.reset();
    // If it fails, resume() tries again.
    kept_->open->save([then = on_me([](MqttConnection& device) { device.begin(true); })](
                          const OpenSession::Saved&) { then(); });
  } else {
    former->expiry_s = 0;
    kept_->open->drop(on_me([](MqttConnection& device) {
      if (device.session_expiry_s_ == 0) device.kept_.reset();
      device.begin(false);
    }));
  }
  release(kHoldAuth);
}

void MqttConnection::begin(bool resumes) {
  state_ = State::open;
  take_window();
  note(ConnectionEvent::Kind::authenticated);
  proto::mqtt::PropertyWriter properties;
  if (version_ == Version::v5) {
    if (is_named_here_) properties.text(Property::assigned_client_id, details().name);
    properties.two_bytes(Property::topic_alias_maximum, kTopicAliases);
    if (max_payload_ >= 0)
      properties.four_bytes(Property::maximum_packet_size, static_cast<uint32_t>(std::min<int64_t>(
                                                               max_payload_ + 65536, UINT32_MAX)));
  }
  send(connack(version_, resumes, Reason::success, properties));
  stream_->trust();
  if (kept_ != nullptr) resume();
  on_idle_timer();  // which plans the next look at the keep-alive
  release(kHoldAuth | kHoldSession);
}

}  // namespace pipit::mqtt
