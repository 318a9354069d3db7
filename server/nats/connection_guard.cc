// Limits for one address and for one user, as far as a connection is concerned. Too many connections
// are refused, and so are logins after too many that failed. Who publishes too fast is read more
// slowly: its own socket fills, and nothing is lost.
#include "server/nats/connection_guard.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/errors.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/nats/connection.h"

namespace pipit {

using Limit = AbuseGuard::Limit;

namespace {

// Each request that waits for its turn holds a connection.
constexpr int64_t kLongestTurnNs = 10 * kNsPerSecond;
constexpr std::string_view kHeldBack =
    "publishes faster than max_msgs_per_second or max_bytes_per_second allow: held back";

}  // namespace

ConnectionGuard& Connection::guard() {
  if (guard_ == nullptr)
    guard_ = std::make_unique<ConnectionGuard>(broker_.abuse, *this, &Connection::on_pace_timer);
  watched_ = true;
  return *guard_;
}

// A trusted proxy itself is not limited, only the clients that it names.
void Connection::know_peer() {
  const Settings& now = reactor_.settings();
  if (!now.proxies.contain(peer().host)) count_address(peer().host);
}

void Connection::know_proxied(std::string_view fault) {
  reactor_.awake();
  proxied_ = false;
  if (!fault.empty()) {
    say(LogLevel::warning, "Error reading PROXY protocol header: " + std::string(fault));
    if (opened_) return close(proto::CloseReason::protocol_violation);
    return drop();
  }
  know_peer();
  if (opened_) refuse_crowd();
}

void Connection::know_forwarded(const net::WsUpgrade& upgrade) {
  const TrustedProxies& proxies = reactor_.settings().proxies;
  if (!upgrade.forwarded_chain.empty() && guard_ != nullptr && guard_->network &&
      !proxies.contain(peer().host))
    broker_.abuse.forwards(*guard_->network);
  if (proxies.empty()) {
    if (!upgrade.forwarded_for.empty()) arrival().forwarded_for = upgrade.forwarded_for;
    return;
  }
  if (!proxies.contain(peer().host)) return;
  const std::string client = proxies.client_of(upgrade.forwarded_chain);
  if (client.empty()) return;
  arrival().forwarded_for = client;
  count_address(client);
}

bool Connection::change_client(const net::WsUpgrade& request) {
  const std::string before =
      has_arrival() ? std::exchange(arrival().forwarded_for, {}) : std::string();
  leave_client();
  know_forwarded(request);
  return before != of_arrival(&Arrival::forwarded_for);
}

bool Connection::leave_client() {
  if (guard_ == nullptr || !guard_->network || !reactor_.settings().proxies.contain(peer().host))
    return false;
  guard_->leave();
  return true;
}

void Connection::count_address(std::string_view host) {
  if (!limits_addresses(reactor_.settings().options)) return;
  const std::optional<IpAddress> address = IpAddress::parse(host);
  if (!address || guard().network) return;
  guard_->network = address->network();
  guard_->neighbours = broker_.abuse.enter(*guard_->network);
}

// The number of connections of its address above the limit.
int64_t Connection::crowd() const {
  const int64_t max = reactor_.settings().options.max_connections_per_address;
  return guard_ == nullptr || max <= 0 ? 0 : std::max<int64_t>(guard_->neighbours - 1, 0) / max;
}

bool Connection::refuse_crowd() {
  if (crowd() == 0) return false;
  met(Limit::connections, proto::err::kMaxAddressConnections);
  close_with(proto::err::kMaxAddressConnections, proto::CloseReason::address_limit);
  return true;
}

bool Connection::is_guesser() {
  const int64_t max = reactor_.settings().options.max_failed_logins_per_minute;
  if (max <= 0 || guard_ == nullptr || !guard_->network ||
      !broker_.abuse.blocked(*guard_->network, max, reactor_.now_ns()))
    return false;
  met(Limit::logins, proto::err::kMaxFailedLogins);
  return true;
}

// After an -ERR that they do not know, official clients wait 20 s for more. A refused request ends their
// attempt at once, and they try again later.
bool Connection::admits(const net::WsUpgrade& upgrade) {
  reactor_.awake();
  know_forwarded(upgrade);
  if (upgrade.http) return true;  // its Session makes an answer of the -ERR
  if (crowd() > 0) {
    met(Limit::connections, proto::err::kMaxAddressConnections);
    return false;
  }
  // Clients that show nothing in their CONNECT may always log in.
  const Settings& now = reactor_.settings();
  const bool unnamed_may_enter =
      !now.login_required(wire_) || !now.authorization(wire_).no_auth_user.empty() ||
      (now.options.on_login != nullptr && !now.options.login_headers.empty());
  return unnamed_may_enter || !is_guesser();
}

bool Connection::refuse_guesser() {
  if (!is_guesser()) return false;
  close_with(proto::err::kMaxFailedLogins, proto::CloseReason::auth_violation);
  return true;
}

void Connection::count_failed_login() {
  const int64_t max = reactor_.settings().options.max_failed_logins_per_minute;
  if (max > 0 && guard_ != nullptr && guard_->network)
    broker_.abuse.login_failed(*guard_->network, max, reactor_.now_ns());
}

void Connection::met(Limit limit, std::string_view what) {
  const uint64_t times = broker_.abuse.count(limit, reactor_.now_ns());
  if (times == 0) return;
  std::string line(what);
  if (times > 1) line += ", and " + std::to_string(times - 1) + " times more since the last line";
  if (limit != Limit::rate && guard_ != nullptr && guard_->network &&
      broker_.abuse.may_be_proxy(*guard_->network))
    line += ". Its clients come with X-Forwarded-For: if it is a proxy, add it to trusted_proxies";
  say(LogLevel::warning, line);
}

RateBucket& Connection::bucket() {
  std::shared_ptr<RateBucket>& own = guard_->bucket;
  if (own != nullptr) return *own;
  const bool named = accepted_ && !unnamed_ && details_ != nullptr && !details_->user.empty();
  if (named) {
    // A user of a token or a service does not share the bucket of a configured user with the same name.
    own = broker_.abuse.bucket_of(account_->name + (by_settings_ ? '/' : '\n') + details_->user,
                                  reactor_.now_ns());
  } else if (translated_) {
    // By HTTP a client may open a connection for each request.
    const bool forwarded = !of_arrival(&Arrival::forwarded_for).empty() &&
                           reactor_.settings().proxies.contain(peer().host);
    const auto address = IpAddress::parse(forwarded ? of_arrival(&Arrival::forwarded_for)
                                                    : std::string_view(peer().host));
    own = broker_.abuse.bucket_of(address.value_or(IpAddress()).network(), reactor_.now_ns());
  } else {
    own = std::make_shared<RateBucket>();
  }
  return *own;
}

std::optional<int64_t> Connection::book(size_t messages, size_t bytes) {
  if (guard_ == nullptr || !guard_->rates.any()) return 0;
  const int64_t now = reactor_.now_ns();
  std::optional<int64_t> wait;
  if (bucket().debt_ns(now) <= kLongestTurnNs)
    wait = bucket().take(guard_->rates, bytes, now, messages);
  if (wait != 0) met(Limit::rate, kHeldBack);
  return wait;
}

void Connection::book_bytes(size_t bytes) {
  if (guard_ != nullptr && guard_->rates.any())
    bucket().take(guard_->rates, bytes, reactor_.now_ns(), 0);
}

void Connection::pace(size_t size) {
  if (!guard_->rates.any() || translated_) return;
  const int64_t wait = bucket().take(guard_->rates, size, reactor_.now_ns());
  if (wait == 0 || (holds_ & kHoldPace) != 0) return;
  met(Limit::rate, kHeldBack);
  hold(kHoldPace);
  reactor_.timers().arm(guard_->timer, reactor_.after(wait));
}

void Connection::on_pace_timer() { release(kHoldPace); }

// After a login and a reload: how fast it may publish from now on.
void Connection::take_rates() {
  const Settings& now = reactor_.settings();
  RateLimits own;
  if (accepted_ && !by_settings_) {
    if (guard_ != nullptr) own = guard_->granted;
  } else if (accepted_ && details_ != nullptr) {
    if (const User* const user = now.users.find_login(details_->user)) own = RateLimits::of(*user);
  }
  const RateLimits rates = RateLimits::merged(own, now.options, wire_);
  if (guard_ != nullptr || rates.any()) guard().rates = rates;
}

// Limits for addresses were switched on, or changed.
void Connection::on_new_limits() {
  const Options& now = reactor_.settings().options;
  const bool now_proxied = reactor_.settings().proxies.contain(peer().host);
  if (!limits_addresses(now) || (guard_ != nullptr && guard_->network)) return;
  if (!of_arrival(&Arrival::forwarded_for).empty() && now_proxied)
    count_address(of_arrival(&Arrival::forwarded_for));
  else
    know_peer();
}

}  // namespace pipit
