// What each verb of the client protocol does. Source of behaviour: nats-server's client protocol
// reference; the texts and reasons are protocol/errors.h.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/connect_info.h"
#include "protocol/subject.h"
#include "protocol/writer.h"
#include "server/broker/broker.h"
#include "server/broker/publishing.h"
#include "server/broker/reactor.h"
#include "server/nats/connection.h"

namespace pipit {

using proto::CloseReason;

namespace {

// ML-DSA signatures have at least 2,420 bytes; those of Ed25519 have 64.
bool has_post_quantum_signature(const proto::Connect& connect) {
  constexpr size_t kShortestInBase64 = 3227;
  const size_t dot = connect.jwt.rfind('.');
  return connect.signature.size() >= kShortestInBase64 ||
         (dot != std::string::npos && connect.jwt.size() - dot > kShortestInBase64);
}

}  // namespace

void Connection::handle(proto::Event event) {
  using proto::Event;
  const proto::Args& args = parser_.args();
  switch (event) {
    case Event::pub:
      return on_publish(false);
    case Event::hpub:
      return on_publish(true);
    case Event::sub:
      return on_subscribe();
    case Event::unsub:
      return on_unsubscribe();
    case Event::ping:
      return on_ping();
    case Event::pong:
      return on_pong();
    case Event::connect:
      return on_connect();
    case Event::info:
      if (!proto::is_json_object(args.json)) close(CloseReason::protocol_violation);
      return;
    case Event::ok:
      return;
    case Event::err:
      say(LogLevel::error, "Client Error " + std::string(args.text.substr(0, 400)));
      return close(CloseReason::parse_error);
    case Event::fault:
      return on_fault();
    case Event::need_more:
    case Event::payload_pending:
      return;
  }
}

// Charges the operation at the front of `bytes` to the rate. False: it has to wait. A copy of the parser reads it, so that
// nothing is used up.
bool Connection::has_turn(std::string_view bytes) {
  proto::Parser parser = parser_;
  const proto::Event event = parser.next(bytes);
  const proto::Args& args = parser.args();
  if (event == proto::Event::sub)
    return admission_.pace(args.subject.size() + args.queue.size(), true);
  const bool is_complete = event == proto::Event::pub || event == proto::Event::hpub;
  if (!is_complete && event != proto::Event::payload_pending) return true;
  const bool is_refused = max_payload_ >= 0 && args.size > max_payload_;
  return is_refused ||
         admission_.pace(args.subject.size() + args.reply.size() + args.size, is_complete);
}

void Connection::on_fault() {
  // A payload that is too large is refused for that, wherever its end was looked for.
  if (parser_.args().size > 0 && !check_publish()) return;
  switch (parser_.fault()) {
    case proto::Fault::unknown_operation:
      return reject(CloseReason::protocol_violation, proto::err::kUnknownOperation);
    case proto::Fault::control_line_exceeded:
      return reject(CloseReason::max_control_line, proto::err::kControlLine);
    case proto::Fault::bad_arguments:
    case proto::Fault::none:
      return close(CloseReason::protocol_violation);
  }
}

// As the last CONNECT said it, but for the secrets: they are not kept.
proto::Connect Connection::said_before() const {
  proto::Connect c;
  c.verbose = verbose_;
  c.pedantic = pedantic_;
  c.echo = wants_.echo;
  c.headers = wants_.headers;
  c.no_responders = wants_.no_responders;
  c.protocol = protocol_;
  c.name = details().name;
  c.lang = details().lang;
  c.version = details().version;
  c.user = details().user;
  return c;
}

void Connection::on_connect() {
  std::optional<proto::Connect> parsed = proto::parse_connect(parser_.args().json, said_before());
  if (!parsed) return close(CloseReason::protocol_violation);
  if (reactor_.tracing()) trace("<<-", {"CONNECT {...}"});  // credentials stay out of the log
  proto::Connect& c = *parsed;
  admission_.add_cookies(c);
  const bool keeps = c.keep_subscriptions && admission_.may_renew();
  if (accepted_ && !keeps) drop_subscriptions();
  // The service of a configured auth callout may verify such credentials itself.
  offers_post_quantum_ =
      has_post_quantum_signature(c) && !reactor_.settings().options.auth_callout.enabled();
  verbose_ = c.verbose;
  pedantic_ = c.pedantic;
  wants_.echo = c.echo;
  wants_.headers = c.headers && !reactor_.settings().options.no_header_support;
  wants_.no_responders = c.no_responders;
  protocol_ = static_cast<uint8_t>(c.protocol < 0 || c.protocol > 1 ? 0xff : c.protocol);
  ClientDetails& given_details = edit_details();
  // Only beside the configured token is a user name mere decoration, which the client may change.
  const bool by_token = !reactor_.settings().authorization(way_).token.empty() &&
                        admission_.by_settings() && given_details.identity.empty();
  const bool same_user = c.user == given_details.user && c.password.empty() && c.nkey.empty() &&
                         (admission_.by_settings() || (c.auth_token.empty() && c.jwt.empty()));
  const bool same_login =
      accepted_ && c.proxy_signature.empty() && (by_token ? c.auth_token.empty() : same_user);
  given_details.name = c.name;
  given_details.lang = c.lang;
  given_details.version = c.version;
  if (!keeps) given_details.user = c.user;
  if (!same_login && !keeps) {
    accepted_ = false;    // nobody is who it says yet
    set_rights(nullptr);  // nor answers the requests that reached another
  }

  estimate_round_trip();  // PINGs give better ones
  reactor_.timers().cancel(liveness_timer_);
  if (!c.account.empty() || c.new_account)
    return admission_.deny("CONNECT must not name an account");
  if (same_login) return on_logged_in(true);
  admission_.log_in(std::move(c));
}

// From the control line alone, before any payload is kept.
bool Connection::check_publish() {
  if (max_payload_ >= 0 && parser_.args().size > max_payload_) {
    reject(CloseReason::max_payload, proto::err::kMaxPayload);
    return false;
  }
  if (!parser_.args().header_size_text.empty() && !wants_.headers) {
    close(CloseReason::protocol_violation);
    return false;
  }
  return true;
}

void Connection::trace_surplus(std::string_view operation) {
  const proto::Args& args = parser_.args();
  const size_t line_end = operation.find("\r\n");
  if (args.header_size == 0 || line_end == operation.npos) return;
  PublishTracer::trace_too_large(*this, args.subject,
                                 operation.substr(line_end + 2, args.header_size), args.size);
}

void Connection::on_publish(bool with_headers) {
  const proto::Args& args = parser_.args();
  if (!check_publish()) {
    if (with_headers)
      PublishTracer::trace_too_large(*this, args.subject, args.headers(), args.size);
    return;
  }
  if (reactor_.tracing()) [[unlikely]]
    trace_publish(args, with_headers);
  stats_.count_in(args.size);
  if (args.has_carriage_return && refuse_as_sender(args)) [[unlikely]]
    return;
  if (late_ != nullptr) [[unlikely]]
    late_->messages.expect_reply(args.reply);
  if (pedantic_ && !proto::is_valid_literal(args.subject))
    send_error(proto::err::kInvalidPublishSubject);
  publish(*this, args, inbound_.slab());
}

void Connection::on_subscribe() {
  const proto::Args& args = parser_.args();
  const bool had_latest = late_ != nullptr && late_->has_latest;
  const SubscribeError error = subscribe_and_log(args.subject, args.queue, args.sid);
  error ? send_error(error.text) : send_ok();
  // ReadReceipts must measure the round trip before the first pass fills the buffers.
  if (!had_latest && late_ != nullptr && late_->has_latest && !closing_) {
    append_ping();
    queued();
  }
}

void Connection::on_unsubscribe() {
  stats_.last_activity_ns = last_read_ns_;
  const proto::Args& args = parser_.args();
  if (reactor_.tracing()) [[unlikely]]
    trace("<<-", {"UNSUB", args.sid, args.has_max ? std::to_string(args.max) : std::string()});
  if (late_ != nullptr)  // the client expects what was published for the subscription until now
    if (const SubscriptionRecord* sub = subscriptions_.find(args.sid)) send_late_of(*sub);
  if (SubscriptionRecord* sub = subscriptions_.find(args.sid); sub != nullptr)
    unsubscribe(*sub, args.has_max, args.max);
  send_ok();
}

void Connection::on_ping() {
  if (reactor_.tracing()) [[unlikely]]
    trace("<<-", {"PING"});
  // Clients take a PONG as a sign that they have received all earlier messages.
  if (late_ != nullptr && !late_->messages.empty()) send_late_until_blocked();
  if (reactor_.tracing()) [[unlikely]]
    trace("->>", {"PONG"});
  send(proto::kPong);
  if (!first_pong_sent_ && accepted_) {
    first_pong_sent_ = true;
    if (protocol_ >= 1) send_connect_info();
  }
}

void Connection::on_pong() {
  if (reactor_.tracing()) [[unlikely]]
    trace("<<-", {"PONG"});
  if (pings_out_ > 0) stats_.rtt_ns = std::max<int64_t>(reactor_.now_ns() - last_ping_ns_, 1);
  pings_out_ = 0;
  served().set_silent(false);
  if (late_ != nullptr) on_receipt();
}

}  // namespace pipit
