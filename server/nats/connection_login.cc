// The login of a client on a wire: from its CONNECT until it expires or the rules change.
// How that is decided: server/auth/login.h.
#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "protocol/writer.h"
#include "server/broker/ask_judges.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/nats/connection.h"
#include "server/nats/connection_guard.h"
#include "transport/http/head.h"

namespace pipit {

using proto::CloseReason;

namespace {

constexpr std::string_view kProxyNotTrusted = "proxy is not trusted";

// Unix time. Logins end by the system's clock, which may have been set since the server's start.
int64_t system_time_ns() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::nanoseconds>(now).count();
}

}  // namespace

void Connection::log_in(proto::Connect&& connect, bool connected) {
  auto request = std::make_shared<LoginRequest>();
  request->connect = std::move(connect);
  request->connected = connected;
  request->nonce = of_arrival(&Arrival::nonce);
  request->cid = cid_;
  request->reactor = reactor_.index();
  request->wire = wire_;
  request->host = stream_->peer().host;
  request->port = stream_->peer().port;
  if (has_arrival()) {
    request->headers = std::exchange(arrival().headers, {});
    request->certificate = of_arrival(&Arrival::certificate);
    // A trusted proxy names its client.
    if (!of_arrival(&Arrival::forwarded_for).empty() &&
        reactor_.settings().proxies.contain(peer().host))
      request->host = of_arrival(&Arrival::forwarded_for);
    // An earlier CONNECT may have named the proxy.
    if (request->connect.proxy_signature.empty()) request->proxy = of_arrival(&Arrival::proxy);
  }
  unnamed_ = request->unnamed();
  if (lacks_name()) {
    say_denied("no_auth_user does not count on the monitoring port");
    return close_with(proto::err::kAuthorization, CloseReason::auth_violation);
  }
  if (!unnamed_ && refuse_guesser()) return;
  ask_judges(request);
}

void Connection::expect_login(Credentials credentials,
                              std::vector<std::pair<std::string, std::string>> headers) {
  shown_ = std::make_unique<Credentials>(std::move(credentials));
  drop_subscriptions();
  accepted_ = false;
  arrival().headers = std::move(headers);
}

void Connection::add_cookies(proto::Connect& connect) const {
  const WebsocketOptions& names = reactor_.settings().options.websocket;
  for (const auto& [cookie, field] :
       {std::pair(&names.jwt_cookie, &connect.jwt), std::pair(&names.user_cookie, &connect.user),
        std::pair(&names.pass_cookie, &connect.password),
        std::pair(&names.token_cookie, &connect.auth_token)}) {
    if (cookie->empty() || !field->empty()) continue;
    for (const auto& [name, value] : details_->arrival->headers)
      if (net::equals_ignoring_case(name, "Cookie"))
        if (const std::optional<std::string_view> one = net::cookie_in(value, *cookie))
          *field = *one;
  }
}

void Connection::ask_judges(const std::shared_ptr<const LoginRequest>& request) {
  const LoginDecision decision =
      pipit::ask_judges(reactor_, {cid_, slot_, reactor_.index()}, request,
                        [](Endpoint& client, const LoginRequestRef& asked, const AuthResult* v) {
                          auto& waiting = static_cast<Connection&>(client);
                          if (v != nullptr)
                            waiting.finish_login(*asked, *v);
                          else
                            waiting.ask_judges(asked);
                        });
  AuthResult verdict;
  if (decision.settle(verdict)) return finish_login(*request, std::move(verdict));
  login_ = std::make_unique<LoginDecision>(decision);
  hold(kHoldAuth);
  reactor_.timers().cancel(liveness_timer_);
  if (decision.timed()) arm_liveness(reactor_.settings().auth_timeout_ns(wire_));
}

void Connection::finish_login(const LoginRequest& request, AuthResult verdict) {
  if (closing_) return;
  login_.reset();
  if (verdict.kind == AuthResult::Kind::undecided) {
    say_denied(verdict.reason);
    return close(CloseReason::auth_timeout);
  }
  if (verdict.kind == AuthResult::Kind::proxy_trusted) {
    auto behind = std::make_shared<LoginRequest>(request);
    behind->proxy = std::move(verdict.proxy);
    return ask_judges(behind);
  }
  // A reload may have come in between.
  if (verdict.kind == AuthResult::Kind::proxy_not_trusted ||
      !reactor_.settings().trusts_proxy(request.proxy)) {
    say_denied(kProxyNotTrusted);
    return close_with(proto::err::kAuthorization, CloseReason::proxy_not_trusted);
  }
  const bool unproxied = verdict.grant.proxy_required && request.proxy.empty();
  if (verdict.kind != AuthResult::Kind::accepted || unproxied) {
    say_denied(unproxied ? "proxy connection required" : verdict.reason);
    if (!unnamed_ && verdict.guess) {
      count_failed_login();
      broker_.incidents.login_failed(request.host, request.connect.user,
                                     broker_.wall_ns(reactor_.now_ns()));
    }
    return close_with(proto::err::kAuthorization,
                      unproxied ? CloseReason::proxy_required : CloseReason::auth_violation);
  }
  LoginGrant& grant = verdict.grant;
  // A client also becomes no_auth_user if it sends that name, or an unknown JWT or nkey. Only a password rules that out.
  if (wants_name_ && grant.by_settings && !reactor_.settings().users.empty() &&
      (request.connect.password.empty() || !request.connect.nkey.empty())) {
    say_denied("the monitoring port lets in users with a password only");
    return close_with(proto::err::kAuthorization, CloseReason::auth_violation);
  }
  by_settings_ = grant.by_settings;
  details().user = std::move(grant.user);
  details().proof = std::move(grant.proof);
  details().given = std::move(grant.given);
  set_own_limits(grant.limits);
  if (guard_ != nullptr || grant.rates != RateLimits()) guard().granted = grant.rates;
  if (!request.proxy.empty()) arrival().proxy = request.proxy;
  expire_at(grant.expires_ns);
  enter(grant.account);
  set_rights(std::move(grant.rights));
  if (request.connected)
    after_connect();
  else
    entered();
  check_login();  // it may have changed while this was on its way
  release(kHoldAuth);
}

// Unix time; 0: never.
void Connection::expire_at(int64_t unix_ns) {
  details().expires_ns =
      unix_ns == 0 ? 0 : std::max<int64_t>(reactor_.now_ns() + unix_ns - system_time_ns(), 1);
}

void Connection::check_login() {
  if (closing_ || !accepted_ || details_ == nullptr || details_->proof == nullptr) return;
  const LoginProof::State state = details_->proof->now(system_time_ns());
  if (!state.holds)
    return state.error.empty() ? close(state.reason) : close_with(state.error, state.reason);
  const int64_t before = details_->expires_ns;
  expire_at(state.expires_ns);
  // A timer that is due too early does no harm.
  if (details_->expires_ns != 0 && (before == 0 || details_->expires_ns < before))
    arm_liveness(ping_interval_ns());
}

bool Connection::lacks_name() const {
  return wants_name_ && unnamed_ && reactor_.settings().login_required(wire_);
}

bool Connection::enter_without_connect() {
  if (wants_name_) return false;
  if (reactor_.settings().authorization(wire_).no_auth_user.empty()) return false;
  log_in({}, false);
  return true;
}

void Connection::after_connect() {
  if (protocol_ == 0xff)
    return close_with(proto::err::kInvalidClientProtocol, CloseReason::bad_client_protocol);
  if (wants_.no_responders && !wants_.headers)
    return close_with(proto::err::kNoRespondersNeedsHeaders,
                      CloseReason::no_responders_needs_headers);
  if (entered()) send_ok();
}

bool Connection::entered() {
  if (!join_account()) return false;
  awaiting_auth_ = false;
  accepted_ = true;
  if (guard_ != nullptr) guard_->bucket = nullptr;  // that of somebody else, perhaps
  take_rates();
  take_slow_rules();
  note(ConnectionEvent::Kind::authenticated);
  stream_->trust();
  // The first PING comes early: it measures the round trip.
  const int64_t first = std::min(ping_interval_ns(), 2 * kNsPerSecond);
  const auto jitter = static_cast<int64_t>(
      reactor_.random().below(static_cast<uint64_t>(std::max<int64_t>(first / 5, 1))));
  arm_liveness(first + jitter);
  return true;
}

// True: the timer was that of a login, and there is nothing else to do.
bool Connection::on_login_timer() {
  if (login_ != nullptr && !login_->timed()) return true;  // its judge sees to an end
  if (login_ != nullptr) {  // it has done all that it can, so it is to come back
    say_denied("nobody has decided about the login in time");
    close(CloseReason::auth_timeout);
    return true;
  }
  if (awaiting_auth_) {
    close_with(proto::err::kAuthTimeout, CloseReason::auth_timeout);
    return true;
  }
  if (details_ == nullptr || details_->expires_ns == 0 || reactor_.now_ns() < details_->expires_ns)
    return false;
  const LoginProof* const proof = details_->proof.get();
  const std::string_view expired =
      proof == nullptr ? proto::err::kAuthExpired : proof->now(system_time_ns()).expired;
  check_login();  // it may have been revoked
  if (!closing_) close_with(expired, CloseReason::auth_expired);
  return true;
}

// Without an error text: a reload may have found half of a change, and the client may have other
// credentials by the time that it comes back.
void Connection::turn_away() {
  say_denied("its login does not hold after the reload");
  close(CloseReason::auth_violation);
}

void Connection::turn_away_proxy() {
  say_denied(kProxyNotTrusted);
  close(CloseReason::proxy_not_trusted);
}

// Of a login that others than the settings have decided.
bool Connection::login_holds(const Settings& before) const {
  const Settings& now = reactor_.settings();
  // An auth callout was asked about the user whom no_auth_user named.
  const bool same_name = !unnamed_ || before.authorization(wire_).no_auth_user ==
                                          now.authorization(wire_).no_auth_user;
  const LoginProof* const proof = details_ == nullptr ? nullptr : details_->proof.get();
  return same_name && broker_.has_account(account().name) &&
         (proof == nullptr || proof->holds_with(now));
}

// Whether the client has given what matches `now`, where `was` was due before. A slow check may end
// it later.
bool Connection::meets(const Secret& now, const std::optional<Secret>& was) {
  if (now == was) return true;
  std::shared_ptr<const Credentials> given = std::move(details().given);
  // What matched a password in the clear was that password.
  if (given == nullptr && was && !needs_bcrypt(*was))
    given = broker_.auth_worker.shared({was->user, was->password, was->token});
  if (given == nullptr) return false;
  if (!needs_bcrypt(now)) return credentials_match(now, *given);
  check_again(now, *given);
  details().given = std::move(given);
  return true;
}

void Connection::on_new_rules(const Settings& before) {
  if (login_ != nullptr) return;  // it is judged anew once there is an answer
  if (!accepted_) {
    // Without a CONNECT, which it did not need.
    if (!opened_ || awaiting_auth_ || !reactor_.settings().login_required(wire_)) return;
    drop_subscriptions();
    awaiting_auth_ = true;
    return arm_first_deadline();
  }
  if (lacks_name()) return turn_away();
  if (!by_settings_) {
    if (!login_holds(before)) close(CloseReason::client_closed);
    return;
  }
  // Without credentials it is always whom no_auth_user names now.
  const bool known = details_ != nullptr && !unnamed_;
  const std::string_view certificate = of_arrival(&Arrival::certificate);
  const Credentials shown{known ? details_->user : std::string(),
                          {},
                          known && details_->token ? "a token" : std::string(),
                          known ? details_->user : std::string()};
  Login login = reactor_.settings().login(wire_, shown, certificate);
  if (!login.known || (login.proxy_required && of_arrival(&Arrival::proxy).empty()))
    return turn_away();
  // It has only named the key so far: nobody has seen a signature.
  if (login.key && !before.login(wire_, shown).key) return turn_away();
  // It comes back, and begins anew.
  if (&broker_.accounts.get(login.account) != account_) return close(CloseReason::client_closed);
  if (login.secret && !meets(*login.secret, before.login(wire_, shown, certificate).secret))
    return turn_away();
  if (!login.user.empty()) details().user = login.user;
  for (const std::string& error : set_rights(std::move(login.rights))) send_error(error);
}

}  // namespace pipit
